"""Designs whose fault shows only in an event that is easy to pass over."""


def write_outbox(code, *, waits=False, guarantees=("causal_order", "no_creation")):
    """A responder runs `code` on the question. Unless the reader `waits`, the answer can overtake that."""
    guard = "when post != answer or asked" if waits else ""
    stated = "".join(f"guarantee {name}(b)\n" for name in guarantees)
    return f"""import "std/database.dsm"
enum Post {{ question, answer }}
use db: Database<bool, bool>
history b: broadcast<Post>
message Show(post: Post)
role Asker {{
  on start {{ b.send(question); send Show(question) to Responder; send Show(question) to Reader }}
}}
role Responder {{ on Show(_) {{ {code} }} }}
role Reader {{
  var asked: bool = false
  on Show(post) {guard} {{ b.deliver(post); asked := true }}
}}
{stated}"""


def write_top_level_request(kind, *, is_answered):
    """A top-level action makes a request, beside a role that answers its own."""
    history, request, response = {
        "operation": ("register<bool>", "begin h.write(true)", "end h.write"),
        "transaction": ("transactions<bool, bool>", "h.begin", "h.commit"),
        "update": ("replicas<bool, bool>", "h.request", "h.apply(true)"),
    }[kind]
    return f"""history h: {history}
var stage: 0..3 = 0
role Client {{ on start {{ {request}; {response}; stage := 1 }} }}
action ask when stage == 1 {{ {request}; stage := 2 }}
fair action answer when stage == 2 and {str(is_answered).lower()} {{ {response}; stage := 3 }}
"""


def write_unfinished_writer(late_access, guarantee="", *, is_read=True):
    """A never ends, and makes its last access after B has committed. It counts if its write `is_read`."""
    read = "tx.read(2, 1); " if is_read else ""
    stated = f"{guarantee}(tx)" if guarantee else ""
    return f"""history tx: transactions<1..2, 0..2> = 0
var turn: 0..2 = 0
role A {{ process {{ tx.begin; tx.read(1, 0); tx.write(2, 1); turn := 1; await turn == 2; {late_access} }} }}
role B {{
  process {{ await turn == 1; tx.begin; tx.read(1, 0); {read}tx.write(1, 1); tx.commit; turn := 2 }}
}}
{stated}
"""


def write_restored_replica(*, syncs, words=""):
    """A replica shows its value after a restart only if it has saved one. Without `sync`, it loses that."""
    sync = "; sync saved" if syncs else ""
    return f"""history c: replicas<1..1, 0..1>
message Update
role Api {{ on start {{ broadcast Update to Site }} }}
role Site[2] {{
  buffered saved: bool = false
  on Update {{ atomic {{ saved := true{sync}; c.apply(1); c.show(1) }} }}
  on restart {{ if saved {{ c.show(1) }} }}
}}
faults {{ restart Site between steps at most 1 }}
guarantee convergent(c{words})
"""
