// The bank of fees.dsm. BUG names a planted fault.
const bug = name => process.env.BUG === name
const over = (name, a, b) => (bug(name) ? a >= b : a > b)
function feeOf(cents) {
  if (over('small_tier_inclusive', 10000, cents)) return 25
  if (over('top_tier_inclusive', cents, 1000000)) return 30000
  if (bug('fee_truncated')) return Math.floor((cents * 29) / 1000)
  if (bug('fee_half_down')) return Math.floor((cents * 29 + 499) / 1000)
  return Math.floor((cents * 29 + 500) / 1000)
}
function transfer(bank, cents) {
  if (bug('int32_amount')) cents |= 0
  const fee = feeOf(cents)
  if (over('limit_inclusive', cents, bug('limit_one_higher') ? 3000000001 : 3000000000)) return ['over_limit', 0]
  if (over('daily_inclusive', (bug('daily_ignores_total') ? 0 : bank.today) + cents, 4000000000)) return ['over_daily', 0]
  if (over('exact_balance_refused', cents + (bug('funds_ignore_fee') ? 0 : fee), bank.balance + (bug('overdraft_by_one') ? 1 : 0))) return ['no_funds', 0]
  bank.balance -= cents + fee
  bank.today += cents
  return ['done', fee]
}
let bank
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const r = JSON.parse(line), answer = { id: r.id }
  if (r.op === 'hello') Object.assign(answer, { protocol: 1, compare: ['operations', 'guards'] })
  if (r.op === 'create') bank = { balance: 0, today: 0, deposits: 0 }
  if (r.op === 'action' && !bank.deposits) Object.assign(bank, { balance: r.arguments.cents, deposits: 1 })
  if (r.op === 'deliver') {
    const [outcome, fee] = transfer(bank, r.fields.cents)
    answer.sent = [{ to: r.from, name: 'Result', fields: { outcome, fee } }]
  }
  if (r.node) answer.state = bank
  console.log(JSON.stringify(answer))
})
