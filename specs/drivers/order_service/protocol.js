// The protocol of `dsmc drive` for asynchronous code whose operations are compared. It suits any spec.
const readline = require("node:readline");

let answer, outcomes, handler;
const waiting = new Map();

// Reports an operation, and returns or throws as it did in the spec's run.
async function operate(name, args) {
  answer.operations.push({ name, arguments: args });
  if (outcomes[0]?.name !== name) await new Promise((resume) => waiting.set(handler, resume));
  const { result, error } = outcomes.shift();
  if (error) throw new Error(error);
  return result;
}

function emit(name, fields) {
  answer.events.push({ name, fields });
}

// `greet` gets the request `hello`, and `handle` each request to a node except `resume`.
async function serve(greet, handle) {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    answer = request.node ? { operations: [], events: [] } : {};
    outcomes = request.outcomes;
    handler = request.handler ?? request.id;
    if (request.op === "hello") {
      greet(request);
      answer = { protocol: 1, compare: ["operations", "guards"] };
    } else if (request.op === "reset") {
      waiting.clear();
    } else if (request.op === "resume") {
      waiting.get(handler)();
    } else {
      handle(request).then(
        (result) => (answer.result = result),
        (error) => (answer.error = String(error)),
      );
    }
    await new Promise(setImmediate); // by now the handler has ended, or waits in an operation
    console.log(JSON.stringify({ id: request.id, ...answer }));
  }
}

module.exports = { emit, operate, serve };
