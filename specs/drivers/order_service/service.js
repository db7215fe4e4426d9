// The service of order_service.dsm. It knows nothing of dsmc: it gets its database, queue and bank as ports.
const ATTEMPTS = 2;

class OrderService {
  constructor({ db, queue, bank, log, limit }) {
    Object.assign(this, { db, queue, bank, log, limit });
  }

  async placeOrder({ order, cents }) {
    if (cents > this.limit) return "too_large";
    const isNew = await this.db.insertIfAbsent(order, { cents, status: "pending" });
    if (!isNew) return "repeated";
    await this.queue.publish(order);
    return "accepted";
  }

  // Returning acknowledges the job. After an exception, the queue delivers it again.
  async settle(id) {
    await this.db.begin();
    try {
      const order = await this.db.readForUpdate(id);
      if (order.status !== "pending") return await this.db.rollback();
      const status = (await this.charge({ order: id, cents: order.cents })) ? "paid" : "declined";
      await this.db.write(id, { ...order, status });
      await this.db.commit();
      this.log("settled", { order: id, status });
    } catch (error) {
      await this.db.rollback();
      throw error;
    }
  }

  async charge(bill) {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.bank.charge(bill);
      } catch (error) {
        if (attempt === ATTEMPTS) throw error;
      }
    }
  }
}

module.exports = { OrderService };
