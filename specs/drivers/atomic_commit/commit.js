// The two-phase commit of specs/guide/atomic_commit.dsm, with a driver for `dsmc drive`.
//
//     dsmc drive specs/guide/atomic_commit.dsm -- node specs/drivers/atomic_commit/commit.js

class Coordinator {
  constructor(participants, disk, send) {
    Object.assign(this, { participants, disk, send, votes: new Set() });
  }

  start() {
    for (const participant of this.participants) this.send(participant, "Prepare");
  }

  recover() {
    this.decide(this.disk.commit ?? false);
  }

  receive(from, name, { yes }) {
    this.votes.add(from);
    if (!yes || this.votes.size === this.participants.length) this.decide(yes);
  }

  decide(commit) {
    this.disk.commit = commit;
    for (const participant of this.participants) this.send(participant, commit ? "Commit" : "Abort");
  }

  report() {
    return { votes: [...this.votes] };
  }
}

class Participant {
  constructor(disk, send, canCommit) {
    Object.assign(this, { disk, send, canCommit });
    this.disk.state ??= "working";
  }

  recover() {}

  receive(from, name) {
    if (name === "Prepare") {
      const yes = this.canCommit();
      this.disk.state = yes ? "prepared" : "aborted";
      this.send(from, "Vote", { yes });
    } else {
      this.disk.state = name === "Commit" ? "committed" : "aborted";
    }
  }

  report() {
    return { state: this.disk.state };
  }
}

// The driver. It holds all nodes, and gives them a network and a disk that only record.

let participants, nodes, choices, sent;

function build(role, disk) {
  const send = (to, name, fields) => sent.push({ to, name, fields });
  if (role === "Coordinator") return new Coordinator(participants, disk, send);
  return new Participant(disk, send, () => choices.shift().value === 0);
}

function answer(request) {
  [choices, sent] = [request.choices, []];
  switch (request.op) {
    case "hello":
      participants = request.nodes.Participant;
      return { protocol: 1 };
    case "reset":
      nodes = {};
      return {};
    case "crash":
      delete nodes[request.node];
      return {};
    case "create":
      nodes[request.node] = build(request.role, {});
      break;
    case "restart":
      nodes[request.node] = build(request.role, request.disk);
      nodes[request.node].recover();
      break;
    case "start":
      nodes[request.node].start();
      break;
    case "deliver":
      nodes[request.node].receive(request.from, request.name, request.fields);
      break;
    default:
      return { error: `unknown op ${request.op}` };
  }
  const node = nodes[request.node];
  return { sent, state: node.report(), disk: node.disk };
}

import("node:readline").then(({ createInterface }) =>
  createInterface({ input: process.stdin }).on("line", (line) => {
    const request = JSON.parse(line);
    console.log(JSON.stringify({ id: request.id, ...answer(request) }));
  }),
);
