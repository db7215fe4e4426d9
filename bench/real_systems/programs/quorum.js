// A majority write with a retry timer, and its adapter. BUG names a planted fault.
const bug = name => process.env.BUG === name

class Writer {
  constructor(io) { Object.assign(this, { io, version: io.disk.version ?? 0, pending: false, acks: [], tries: 0 }) }
  write(value) {
    if (this.pending && !bug('write_while_pending')) return
    this.version += 1
    if (!bug('version_not_saved')) this.io.disk.version = this.version
    Object.assign(this, { value, pending: true })
    if (!bug('acks_not_cleared')) this.acks = []
    if (!bug('tries_not_reset')) this.tries = 0
    this.transmit()
  }
  transmit() {
    for (const to of this.io.replicas) {
      if (!this.acks.includes(to) || bug('retry_to_all')) this.io.send(to, 'Store', { n: this.version, v: this.value })
    }
    if (!(bug('retry_not_rearmed') && this.tries > 0)) this.io.setTimer(() => this.expire())
  }
  expire() {
    if (this.tries >= (bug('one_retry_too_many') ? 3 : 2)) {
      this.pending = false
      return this.io.emit('failed', { n: this.version })
    }
    this.tries += 1
    this.transmit()
  }
  Stored({ n }, from) {
    if (!this.pending && !bug('ack_after_finish')) return
    if (n !== this.version && !bug('stale_ack_counts')) return
    if (!this.acks.includes(from) || bug('ack_counted_twice')) this.acks.push(from)
    if (this.acks.length < (bug('quorum_too_large') ? 3 : 2)) return
    this.pending = false
    if (!bug('timer_not_cancelled')) this.io.clearTimer()
    this.io.emit('committed', { n })
  }
  state() { return { version: this.version, pending: this.pending, tries: this.tries, acks: [...new Set(this.acks)] } }
}

class Replica {
  constructor(io) { Object.assign(this, { io, seen: io.disk.seen ?? 0, stored: io.disk.stored ?? 0 }) }
  Store({ n, v }, from) {
    if (n < this.seen && !bug('stale_store_applied')) return
    if (n === this.seen && bug('repeat_not_acked')) return
    Object.assign(this, { seen: n, stored: v })
    if (!bug('seen_not_saved')) this.io.disk.seen = n
    if (!bug('value_not_saved') && !bug('ack_before_save')) this.io.disk.stored = v
    this.io.send(from, 'Stored', { n })
    if (bug('ack_before_save')) this.io.disk.stored = v
  }
  state() { return { seen: this.seen, stored: this.stored } }
}

let replicas, nodes, out
function answer(r) {
  out = { sent: [], events: [] }
  if (r.op === 'hello') { replicas = r.nodes.Replica; return { protocol: 1, compare: ['operations', 'guards'] } }
  if (r.op === 'reset') { nodes = {}; return {} }
  if (r.op === 'crash') { delete nodes[r.node]; return {} }
  if (r.op === 'create' || r.op === 'restart') {
    const io = {
      replicas, disk: r.disk ?? {},
      send: (to, name, fields) => out.sent.push({ to, name, fields }),
      emit: (name, fields) => out.events.push({ name, fields }),
      setTimer: callback => (io.timer = callback), clearTimer: () => (io.timer = null),
    }
    nodes[r.node] = new { Writer, Replica }[r.role](io)
  }
  const node = nodes[r.node]
  if (r.op === 'deliver') node[r.name](r.fields, r.from)
  if (r.op === 'action' && r.name === 'write') node.write(r.arguments.v)
  else if (r.op === 'action') {
    const callback = node.io.timer
    if (!callback) return { error: 'no timer is running' }
    node.io.timer = null
    callback()
  }
  return { ...out, disk: node.io.disk, state: node.state() }
}
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const request = JSON.parse(line)
  console.log(JSON.stringify({ id: request.id, ...answer(request) }))
})
