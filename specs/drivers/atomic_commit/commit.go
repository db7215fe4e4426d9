// The two-phase commit of specs/guide/atomic_commit.dsm, with a driver for `dsmc drive`.
//
//	dsmc drive specs/guide/atomic_commit.dsm -- go run specs/drivers/atomic_commit/commit.go
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
)

// Message is a message to another node.
type Message struct {
	To     string          `json:"to"`
	Name   string          `json:"name"`
	Fields map[string]bool `json:"fields,omitempty"`
}

// Disk is what survives a restart.
type Disk struct {
	Commit bool   `json:"commit,omitempty"`
	State  string `json:"state,omitempty"`
}

// Node is a coordinator or a participant.
type Node interface {
	Start()
	Recover()
	Receive(from, name string, fields map[string]bool)
	Report() map[string]any
}

// Coordinator collects the votes and announces the decision.
type Coordinator struct {
	participants []string
	disk         *Disk
	send         func(Message)
	votes        map[string]bool
}

func (c *Coordinator) Start() { c.broadcast("Prepare") }

func (c *Coordinator) Recover() { c.decide(c.disk.Commit) }

func (c *Coordinator) Receive(from, _ string, fields map[string]bool) {
	c.votes[from] = true
	if yes := fields["yes"]; !yes || len(c.votes) == len(c.participants) {
		c.decide(yes)
	}
}

func (c *Coordinator) Report() map[string]any {
	var votes []string
	for participant := range c.votes {
		votes = append(votes, participant)
	}
	return map[string]any{"votes": votes}
}

func (c *Coordinator) decide(commit bool) {
	c.disk.Commit = commit
	if commit {
		c.broadcast("Commit")
	} else {
		c.broadcast("Abort")
	}
}

func (c *Coordinator) broadcast(name string) {
	for _, participant := range c.participants {
		c.send(Message{To: participant, Name: name})
	}
}

// Participant votes, and then follows the decision.
type Participant struct {
	disk      *Disk
	send      func(Message)
	canCommit func() bool
}

func (p *Participant) Start() {}

func (p *Participant) Recover() {}

func (p *Participant) Receive(from, name string, _ map[string]bool) {
	switch name {
	case "Prepare":
		yes := p.canCommit()
		p.disk.State = "aborted"
		if yes {
			p.disk.State = "prepared"
		}
		p.send(Message{To: from, Name: "Vote", Fields: map[string]bool{"yes": yes}})
	case "Commit":
		p.disk.State = "committed"
	case "Abort":
		p.disk.State = "aborted"
	}
}

func (p *Participant) Report() map[string]any { return map[string]any{"state": p.disk.State} }

// The driver. It holds all nodes, and gives them a network and a disk that only record.

type request struct {
	ID                         int
	Op, Node, Role, From, Name string
	Nodes                      map[string][]string
	Fields                     map[string]bool
	Choices                    []struct{ Value int }
	Disk                       Disk
}

type answer struct {
	ID       int            `json:"id"`
	Protocol int            `json:"protocol,omitempty"`
	Sent     []Message      `json:"sent,omitempty"`
	State    map[string]any `json:"state,omitempty"`
	Disk     *Disk          `json:"disk,omitempty"`
	Error    string         `json:"error,omitempty"`
}

type driver struct {
	participants []string
	nodes        map[string]Node
	disks        map[string]*Disk
	request      request
	sent         []Message
}

func (d *driver) build(disk *Disk) {
	send := func(message Message) { d.sent = append(d.sent, message) }
	canCommit := func() bool { return d.request.Choices[0].Value == 0 }
	d.disks[d.request.Node] = disk
	if d.request.Role == "Coordinator" {
		d.nodes[d.request.Node] = &Coordinator{d.participants, disk, send, map[string]bool{}}
	} else {
		d.nodes[d.request.Node] = &Participant{disk, send, canCommit}
	}
}

func (d *driver) answer(r request) answer {
	d.request, d.sent = r, nil
	switch r.Op {
	case "hello":
		d.participants = r.Nodes["Participant"]
		return answer{ID: r.ID, Protocol: 1}
	case "reset":
		d.nodes, d.disks = map[string]Node{}, map[string]*Disk{}
		return answer{ID: r.ID}
	case "crash":
		delete(d.nodes, r.Node)
		return answer{ID: r.ID}
	case "create":
		if r.Role == "Participant" {
			r.Disk.State = "working"
		}
		d.build(&r.Disk)
	case "restart":
		d.build(&r.Disk)
		d.nodes[r.Node].Recover()
	case "start":
		d.nodes[r.Node].Start()
	case "deliver":
		d.nodes[r.Node].Receive(r.From, r.Name, r.Fields)
	default:
		return answer{ID: r.ID, Error: "unknown op " + r.Op}
	}
	return answer{ID: r.ID, Sent: d.sent, State: d.nodes[r.Node].Report(), Disk: d.disks[r.Node]}
}

func main() {
	var d driver
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if err := requests.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := answers.Encode(d.answer(r)); err != nil {
			log.Fatal(err)
		}
	}
}
