"""The texts of `runtime/model.h` that earlier versions hashed into the identity of a checkpoint.

They are never compiled, and only their white space may change.
"""

_RELEASE_246D402C = """
#ifndef DSMC_MODEL_H #define DSMC_MODEL_H typedef unsigned long long u64; typedef long long i64;
typedef unsigned int u32; #define DSMC_ABI 8 typedef struct box { u32 count; u32 room; u64 item[];
} box; typedef struct shape shape; typedef struct part { u32 at, bits; const shape *of; } part;
struct shape { u32 cases; u32 bits; const shape *of; const u32 *counts; const part *const *parts;
u32 keys; }; typedef struct ctx ctx; typedef struct memory memory; #define MOST_STEP_WORDS 4
typedef struct forced_step { u32 step; const u64 *makers; } forced_step; typedef struct rest_goal {
const u64 *steps, *move; u32 count; const u32 *const *alternatives; } rest_goal; typedef struct
order { u32 steps, words; const u64 *depends; const u64 *makers; const u32 *const *guards; const
u32 *const *goals; u32 goal_count, leading; const forced_step *forced; u32 forced_count,
rest_count; const rest_goal *rests; const u64 *work, *own; void (*take)(ctx *, const u64 *state,
const u64 *steps); } order; struct ctx { u64 *out, *end; void (*full)(ctx *); char *heap,
*heap_end; void *(*more)(ctx *, u64 bytes); u64 count; u64 *flags; u64 *wanted; u32 moved; u32
phase; u32 failed; u32 broken; u32 probing; u32 led; u64 *taken; u32 made, at, room; u32 *choice;
void (*longer)(ctx *); u32 *depth; void (*beyond)(ctx *, const u64 *state); u32 (*observe)(ctx *,
u32 which, u32 event, const u64 *words, u32 count); memory *memory; void (*take_enough)(ctx *,
const order *, const u64 *state, const u64 *truths); volatile u32 cancelled; void (*abandon)(ctx
*); u32 self_loops; }; #define CANCEL_POINT(c) ((c)->cancelled ? (c)->abandon(c) : (void)0) typedef
struct model { u32 abi, words, packed, bits, boxes, properties, functions, error; u32 ends; u32
decides; u32 sets; u32 expands_forms; const shape *const *shapes; void (*initial)(ctx *); void
(*expand)(ctx *, const u64 *state); void (*look)(ctx *, const u64 *state); void (*rest)(ctx *,
const u64 *state); void (*stuck)(ctx *, const u64 *state); u64 (*load)(const u64 *state); u64
(*canonical)(ctx *, const u64 *state, u64 *form); void (*owing)(ctx *, const u64 *state); u64
(*facts)(ctx *, const u64 *state); } model; #endif
"""
_COMMIT_CF3C3469 = (
    " ".join(_RELEASE_246D402C.split())
    .replace("leading;", "unused;")
    .replace("sets;", "unused;")
    .replace("u32 led; u64 *taken;", "")
)

FORMER_HEADERS = (_RELEASE_246D402C, _COMMIT_CF3C3469)
