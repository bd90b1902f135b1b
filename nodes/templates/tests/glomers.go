// Solves Gossip Glomers with the Go template.
package main

import (
	"fmt"
	"sync"
	"time"
)

type set map[int]bool

func (s set) list() []int {
	values := []int{}
	for value := range s {
		values = append(values, value)
	}
	return values
}

type server struct {
	node *Node
	kv   KV
	logs KV

	mutex          sync.Mutex
	idCount        int
	values         set
	unacknowledged map[string]set // By neighbor. Nil unless the workload is broadcast.
	committed      map[string]int
	registers      map[any]any
}

func (s *server) echo(request Message) error {
	var body struct{ Echo string }
	if err := request.Decode(&body); err != nil {
		return err
	}
	return s.node.Reply(request, Body{"echo": body.Echo})
}

func (s *server) newID() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.idCount++
	return fmt.Sprintf("%s-%d", s.node.ID, s.idCount)
}

func (s *server) generate(request Message) error {
	return s.node.Reply(request, Body{"id": s.newID()})
}

func (s *server) topology(request Message) error {
	neighbors := s.node.NodeIDs[:1]
	if s.node.ID == neighbors[0] {
		neighbors = s.node.Peers
	}

	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.unacknowledged = map[string]set{}
	for _, neighbor := range neighbors {
		s.unacknowledged[neighbor] = set{}
	}
	return s.node.Reply(request, nil)
}

func (s *server) learn(value int, source string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.values[value] {
		return
	}
	s.values[value] = true
	for neighbor, backlog := range s.unacknowledged {
		if neighbor != source {
			backlog[value] = true
		}
	}
}

func (s *server) broadcast(request Message) error {
	var body struct{ Message int }
	if err := request.Decode(&body); err != nil {
		return err
	}
	s.learn(body.Message, request.Src)
	return s.node.Reply(request, nil)
}

func (s *server) gossip(request Message) error {
	var body struct{ Values []int }
	if err := request.Decode(&body); err != nil {
		return err
	}
	for _, value := range body.Values {
		s.learn(value, request.Src)
	}
	return s.node.Reply(request, nil)
}

func (s *server) sendBacklogs() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for neighbor, backlog := range s.unacknowledged {
		if len(backlog) > 0 {
			go s.sendBatch(neighbor, backlog.list())
		}
	}
	return nil
}

func (s *server) sendBatch(neighbor string, batch []int) {
	if _, err := s.node.RPC(neighbor, Body{"type": "gossip", "values": batch}, time.Second); err != nil {
		return // The next tick sends the batch again.
	}

	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, value := range batch {
		delete(s.unacknowledged[neighbor], value)
	}
}

func (s *server) add(request Message) error {
	var body struct{ Delta int }
	if err := request.Decode(&body); err != nil {
		return err
	}
	for {
		var total int
		if _, err := s.kv.Read("total", &total); err != nil {
			return err
		}
		swapped, err := s.kv.CAS("total", total, total+body.Delta)
		if err != nil {
			return err
		}
		if swapped {
			return s.node.Reply(request, nil)
		}
	}
}

func (s *server) read(request Message) error {
	s.mutex.Lock()
	isBroadcast := s.unacknowledged != nil
	values := s.values.list()
	s.mutex.Unlock()
	if isBroadcast {
		return s.node.Reply(request, Body{"messages": values})
	}

	// Writing a new value brings this node's view of seq-kv up to date.
	if err := s.kv.Write("barrier", s.newID()); err != nil {
		return err
	}
	var total int
	if _, err := s.kv.Read("total", &total); err != nil {
		return err
	}
	return s.node.Reply(request, Body{"value": total})
}

func (s *server) send(request Message) error {
	var body struct {
		Key string
		Msg int
	}
	if err := request.Decode(&body); err != nil {
		return err
	}
	for {
		log := []int{}
		if _, err := s.logs.Read(body.Key, &log); err != nil {
			return err
		}
		swapped, err := s.logs.CAS(body.Key, log, append(log, body.Msg))
		if err != nil {
			return err
		}
		if swapped {
			return s.node.Reply(request, Body{"offset": len(log)})
		}
	}
}

func (s *server) poll(request Message) error {
	var body struct{ Offsets map[string]int }
	if err := request.Decode(&body); err != nil {
		return err
	}
	messages := map[string][][2]int{}
	for key, start := range body.Offsets {
		var log []int
		if _, err := s.logs.Read(key, &log); err != nil {
			return err
		}
		for offset := start; offset < len(log); offset++ {
			messages[key] = append(messages[key], [2]int{offset, log[offset]})
		}
	}
	return s.node.Reply(request, Body{"msgs": messages})
}

func (s *server) commitOffsets(request Message) error {
	var body struct{ Offsets map[string]int }
	if err := request.Decode(&body); err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for key, offset := range body.Offsets {
		s.committed[key] = offset
	}
	return s.node.Reply(request, nil)
}

func (s *server) listCommittedOffsets(request Message) error {
	var body struct{ Keys []string }
	if err := request.Decode(&body); err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	offsets := map[string]int{}
	for _, key := range body.Keys {
		if offset, exists := s.committed[key]; exists {
			offsets[key] = offset
		}
	}
	return s.node.Reply(request, Body{"offsets": offsets})
}

// execute applies the transaction in request, and returns it with the values that it has read.
func (s *server) execute(request Message) ([][3]any, error) {
	var body struct{ Txn [][3]any }
	if err := request.Decode(&body); err != nil {
		return nil, err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for index, operation := range body.Txn {
		kind, key, value := operation[0], operation[1], operation[2]
		if kind == "w" {
			s.registers[key] = value
		}
		body.Txn[index][2] = s.registers[key]
	}
	return body.Txn, nil
}

func (s *server) txn(request Message) error {
	txn, err := s.execute(request)
	if err != nil {
		return err
	}
	for _, peer := range s.node.Peers {
		go s.replicate(peer, txn)
	}
	return s.node.Reply(request, Body{"txn": txn})
}

func (s *server) replicate(peer string, txn [][3]any) {
	for {
		if _, err := s.node.RPC(peer, Body{"type": "replicate", "txn": txn}, time.Second); err == nil {
			return
		}
	}
}

func (s *server) applyReplicated(request Message) error {
	if _, err := s.execute(request); err != nil {
		return err
	}
	return s.node.Reply(request, nil)
}

func main() {
	node := NewNode()
	s := &server{
		node:      node,
		kv:        NewKV(node, "seq-kv"),
		logs:      NewKV(node, "lin-kv"),
		values:    set{},
		committed: map[string]int{},
		registers: map[any]any{},
	}
	node.Handle("echo", s.echo)
	node.Handle("generate", s.generate)
	node.Handle("topology", s.topology)
	node.Handle("broadcast", s.broadcast)
	node.Handle("gossip", s.gossip)
	node.Handle("add", s.add)
	node.Handle("read", s.read)
	node.Handle("send", s.send)
	node.Handle("poll", s.poll)
	node.Handle("commit_offsets", s.commitOffsets)
	node.Handle("list_committed_offsets", s.listCommittedOffsets)
	node.Handle("txn", s.txn)
	node.Handle("replicate", s.applyReplicated)
	node.Every(100*time.Millisecond, s.sendBacklogs)
	node.Run()
}
