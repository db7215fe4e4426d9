// Connects service.js to order_service.dsm: a stub for each port, and a method for each callback.
const { emit, operate, serve } = require("./protocol");
const { OrderService } = require("./service");

const ports = {
  db: {
    begin: () => operate("db.begin"),
    commit: () => operate("db.commit"),
    rollback: () => operate("db.rollback"),
    read: (key) => operate("db.read", { key }),
    readForUpdate: (key) => operate("db.read_for_update", { key }),
    insertIfAbsent: (key, value) => operate("db.insert_if_absent", { key, value }),
    write: (key, value) => operate("db.write", { key, value }),
  },
  queue: { publish: (item) => operate("jobs.publish", { item }) },
  bank: { charge: (request) => operate("bank.call", { request }) },
  log: emit,
};
const services = {};
let limit;

serve(
  (hello) => (limit = hello.constants.LIMIT),
  async ({ op, node, name, arguments: args }) => {
    if (op === "create" || op === "restart") services[node] = new OrderService({ ...ports, limit });
    if (name === "api.serve") return services[node].placeOrder(args.bill);
    if (name === "jobs.deliver") return services[node].settle(args.id);
  },
);
