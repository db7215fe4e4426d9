// Connects the RawNode of etcd's Raft library (version 3.4) to `dsmc drive` and specs/etcd_raft.dsm.
//
// With Debian's golang-etcd-server-dev:
//
//	export GO111MODULE=off GOPATH=/usr/share/gocode
//	dsmc drive specs/etcd_raft.dsm -D TERMS=3 -- go run specs/drivers/etcd_raft/main.go
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math"
	"os"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

type request struct {
	ID             int
	Op, Node, Name string
	Nodes          map[string][]string
	Payload        raftpb.Message
	Disk           disk
}

type answer struct {
	ID       int            `json:"id"`
	Protocol int            `json:"protocol,omitempty"`
	Sent     []message      `json:"sent,omitempty"`
	State    map[string]any `json:"state,omitempty"`
	Disk     *disk          `json:"disk,omitempty"`
	Error    string         `json:"error,omitempty"`
}

// message has the fields that the spec knows. The receiver gets the library's own message, unchanged.
type message struct {
	To      string         `json:"to"`
	Name    string         `json:"name"`
	Fields  map[string]any `json:"fields"`
	Payload raftpb.Message `json:"payload"`
}

// disk is what the library asks its user to make durable.
type disk struct {
	HardState raftpb.HardState
	Entries   []raftpb.Entry
}

type server struct {
	node    *raft.RawNode
	storage *raft.MemoryStorage
	disk    disk
}

var (
	// names has the spec's name of each server, at its Raft id minus one.
	names    []string
	servers  map[string]*server
	statuses = map[raft.StateType]string{
		raft.StateFollower:  "follower",
		raft.StateCandidate: "candidate",
		raft.StateLeader:    "leader",
	}
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// boot builds a server from its disk alone.
func boot(name string, saved disk) *server {
	var id uint64
	var members raftpb.ConfState
	for i, other := range names {
		members.Voters = append(members.Voters, uint64(i+1))
		if other == name {
			id = uint64(i + 1)
		}
	}
	storage := raft.NewMemoryStorage()
	first := raftpb.SnapshotMetadata{Index: 1, ConfState: members}
	must(storage.ApplySnapshot(raftpb.Snapshot{Metadata: first}))
	must(storage.Append(saved.Entries))
	saved.HardState.Commit = 1 // the snapshot
	must(storage.SetHardState(saved.HardState))
	// Only leaders tick, so the library's random election timeout never fires.
	node, err := raft.NewRawNode(&raft.Config{
		ID:              id,
		ElectionTick:    10,
		HeartbeatTick:   1,
		Storage:         storage,
		MaxSizePerMsg:   math.MaxUint64,
		MaxInflightMsgs: 16,
	})
	must(err)
	return &server{node, storage, saved}
}

// flush persists what the library has changed, and then returns the messages to send.
func (s *server) flush() (sent []message) {
	for s.node.HasReady() {
		ready := s.node.Ready()
		if !raft.IsEmptyHardState(ready.HardState) {
			s.disk.HardState = ready.HardState
		}
		s.disk.Entries = append(s.disk.Entries, ready.Entries...)
		must(s.storage.Append(ready.Entries))
		for _, m := range ready.Messages {
			if name, fields := describe(m); name != "" {
				sent = append(sent, message{names[m.To-1], name, fields, m})
			}
		}
		s.node.Advance(ready)
	}
	return sent
}

// describe returns the spec's name and fields for a message. Those of replication have none, and are lost.
func describe(m raftpb.Message) (string, map[string]any) {
	switch m.Type {
	case raftpb.MsgVote:
		return "RequestVote", map[string]any{"term": m.Term, "last_term": m.LogTerm}
	case raftpb.MsgVoteResp:
		return "Vote", map[string]any{"term": m.Term, "granted": !m.Reject}
	case raftpb.MsgHeartbeat:
		return "Heartbeat", map[string]any{"term": m.Term}
	case raftpb.MsgApp, raftpb.MsgHeartbeatResp:
		return "", nil
	}
	panic(fmt.Sprint("unexpected message ", m.Type))
}

// report returns those variables of the spec that the library shows.
func (s *server) report() map[string]any {
	status := s.node.BasicStatus()
	return map[string]any{
		"term":   status.Term,
		"voted":  nameOrNone(status.Vote),
		"status": statuses[status.RaftState],
		"known":  nameOrNone(status.Lead),
	}
}

func nameOrNone(id uint64) *string {
	if id == raft.None {
		return nil
	}
	return &names[id-1]
}

func handle(r request) (a answer) {
	defer func() {
		if failure := recover(); failure != nil {
			a = answer{ID: r.ID, Error: fmt.Sprint(failure)}
		}
	}()
	switch {
	case r.Op == "hello":
		names = r.Nodes["Server"]
		return answer{ID: r.ID, Protocol: 1}
	case r.Op == "reset":
		servers = map[string]*server{}
		return answer{ID: r.ID}
	case r.Op == "crash":
		delete(servers, r.Node)
		return answer{ID: r.ID}
	case r.Op == "create" || r.Op == "restart":
		servers[r.Node] = boot(r.Node, r.Disk)
	case r.Op == "deliver":
		must(servers[r.Node].node.Step(r.Payload))
	case r.Op == "action" && r.Name == "campaign":
		must(servers[r.Node].node.Campaign())
	case r.Op == "action" && r.Name == "tick":
		servers[r.Node].node.Tick()
	default:
		panic("unknown request " + r.Op + " " + r.Name)
	}
	s := servers[r.Node]
	sent := s.flush()
	return answer{ID: r.ID, Sent: sent, State: s.report(), Disk: &s.disk}
}

func main() {
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if err := requests.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		must(answers.Encode(handle(r)))
	}
}
