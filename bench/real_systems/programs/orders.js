// The service of orders.dsm, written against ports, and its adapter. BUG names a planted fault.
const { emit, operate, serve } = require('../../../specs/drivers/order_service/protocol')

const LIMIT = 500000
const bug = name => process.env.BUG === name

async function placeOrder({ db, publish }, bill) {
  if (bug('limit_inclusive') ? bill.cents >= LIMIT : bill.cents > LIMIT && !bug('no_limit')) return 'too_large'
  const order = { cents: bill.cents, status: 'pending' }
  if (bug('publish_before_insert')) await publish(bill.order)
  if (bug('check_then_insert')) {
    if (await db.read(bill.order)) return 'repeated'
    await db.write(bill.order, order)
  } else if (!(await db.insertIfAbsent(bill.order, order)) && !bug('no_api_dedup')) return 'repeated'
  if (!bug('publish_before_insert') && !bug('no_publish')) await publish(bug('wrong_job') ? 1 : bill.order)
  if (bug('publish_twice')) await publish(bill.order)
  return 'accepted'
}

async function chargeWithRetry({ charge }, bill) {
  for (let left = bug('no_retry') ? 0 : bug('extra_retry') ? 2 : 1; ; left--) {
    try { return await charge(bill) } catch (error) { if (left === 0) throw error }
  }
}

async function settle(ports, id) {
  const { db } = ports
  if (bug('ack_first')) await ports.ack()
  if (!bug('no_transaction')) await db.begin()
  const order = await (bug('no_row_lock') ? db.read(id) : db.readForUpdate(id))
  if (order.status !== 'pending' && !bug('no_worker_dedup')) return db.rollback()
  if (bug('paid_before_charge')) { await db.write(id, { ...order, status: 'paid' }); await db.commit(); await db.begin() }
  let ok
  try {
    ok = await chargeWithRetry(ports, { order: bug('wrong_charge_key') ? 3 - id : id, cents: bug('charge_in_units') ? Math.ceil(order.cents / 100) : order.cents })
  } catch (error) {
    if (!bug('timeout_is_decline')) {
      if (!bug('no_rollback')) await db.rollback()
      if (bug('timeout_swallowed')) return
      throw error
    }
    ok = false
  }
  const status = ok || bug('decline_is_paid') ? 'paid' : 'declined'
  if (!bug('status_not_written')) await db.write(id, { ...order, status: bug('wrong_status_written') ? 'paid' : status })
  if (!bug('no_commit')) await db.commit()
  ports.log('settled', { order: id, status })
}

const ports = {
  db: {
    begin: () => operate('db.begin'),
    commit: () => operate('db.commit'),
    rollback: () => operate('db.rollback'),
    read: key => operate('db.read', { key }),
    readForUpdate: key => operate('db.read_for_update', { key }),
    insertIfAbsent: (key, value) => operate('db.insert_if_absent', { key, value }),
    write: (key, value) => operate('db.write', { key, value }),
  },
  publish: item => operate('jobs.publish', { item }),
  ack: () => operate('jobs.ack'),
  charge: request => operate('bank.call', { request }),
  log: emit,
}
serve(() => {}, async r => {
  if (r.name === 'api.serve') return placeOrder(ports, r.arguments.bill)
  if (r.name === 'jobs.deliver') return settle(ports, r.arguments.id)
})
