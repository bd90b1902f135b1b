// A small runtime for nodes that speak Maelstrom's protocol. It is yours to change.
//
// Each message and each timer has its own goroutine, so protect your state with a sync.Mutex.
// Release the mutex before an RPC, or two nodes that call each other will both time out.
// Build with `go build -race`, or tests will rarely notice a missing mutex.
//
// Stdout carries the messages. To print anything else, use log.Printf.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"
)

// Error codes. After Timeout or Crash, the request may or may not take effect. The other codes
// promise that it never will.
const (
	Timeout                = 0
	NotSupported           = 10
	TemporarilyUnavailable = 11
	MalformedRequest       = 12
	Crash                  = 13
	Abort                  = 14
	KeyDoesNotExist        = 20
	PreconditionFailed     = 22
	TxnConflict            = 30
)

const (
	kvTimeout   = time.Second            // The wait for a reply from a key-value service.
	exitTimeout = 500 * time.Millisecond // The wait for running handlers at the end of the input.
)

// RPCError is an error reply. Node.RPC returns it, and a handler returns it to reject a request.
type RPCError struct {
	Code int    `json:"code"`
	Text string `json:"text"`
}

func (e *RPCError) Error() string {
	return fmt.Sprintf("error %d: %s", e.Code, e.Text)
}

// HasCode reports whether err is an RPCError with the given code.
func HasCode(err error, code int) bool {
	var rpcError *RPCError
	return errors.As(err, &rpcError) && rpcError.Code == code
}

// Body is the body of an outgoing message. Sending a value that is not JSON crashes the node.
type Body map[string]any

// with returns a copy of the body with one more field.
func (b Body) with(key string, value any) Body {
	result := Body{}
	for existingKey, existingValue := range b {
		result[existingKey] = existingValue
	}
	result[key] = value
	return result
}

// Message is an incoming message.
type Message struct {
	Src    string          `json:"src"`
	Body   json.RawMessage `json:"body"`
	header header
}

// header holds the fields of a body that the runtime needs.
type header struct {
	Type      string `json:"type"`
	MsgID     *int64 `json:"msg_id"`
	InReplyTo *int64 `json:"in_reply_to"`
}

// Decode unmarshals the body of the message into target.
func (m Message) Decode(target any) error {
	return json.Unmarshal(m.Body, target)
}

// Handler handles a message. It either calls Node.Reply or returns an error, which is sent as the
// reply. An error other than an RPCError gets the code Crash.
type Handler func(request Message) error

// Node is one node of the cluster. Register handlers and timers, then call Run.
type Node struct {
	ID      string   // Set by init, like the two lists.
	NodeIDs []string // All nodes.
	Peers   []string // All nodes but this one.

	handlers    map[string]Handler
	initialized chan struct{} // Closed once ID is set.
	running     sync.WaitGroup

	mutex     sync.Mutex // Protects the fields below.
	lastMsgID int64
	pending   map[int64]chan Message
}

// NewNode returns a node that handles only init.
func NewNode() *Node {
	node := &Node{
		handlers:    map[string]Handler{},
		initialized: make(chan struct{}),
		// Start at the current time, so that a restarted node does not mistake a late reply to its
		// previous life for the reply to a new request.
		lastMsgID: time.Now().UnixMicro(),
		pending:   map[int64]chan Message{},
	}
	node.Handle("init", func(request Message) error { return node.Reply(request, nil) })
	return node
}

// Handle registers the handler of a message type. A handler for init is optional, but must reply.
func (n *Node) Handle(messageType string, handler Handler) {
	n.handlers[messageType] = handler
}

// Every calls callback repeatedly after init, pausing before each call. An error is logged.
func (n *Node) Every(pause time.Duration, callback func() error) {
	go func() {
		<-n.initialized
		for {
			time.Sleep(pause)
			if err := callback(); err != nil {
				log.Printf("a timer failed: %v", err)
			}
		}
	}()
}

// Send sends a message without waiting for a reply.
func (n *Node) Send(dest string, body Body) {
	writeJSON(os.Stdout, Body{"src": n.ID, "dest": dest, "body": body})
}

// Reply answers a request with the type "<type>_ok" and the given fields, unless the request has no
// msg_id. It returns nil, so that a handler can end with `return node.Reply(...)`.
func (n *Node) Reply(request Message, fields Body) error {
	n.respond(request, fields.with("type", request.header.Type+"_ok"))
	return nil
}

func (n *Node) respond(request Message, body Body) {
	if request.header.MsgID != nil {
		n.Send(request.Src, body.with("in_reply_to", *request.header.MsgID))
	}
}

// RPC sends a request and returns its reply. It returns an RPCError for an error reply, or with
// the code Timeout if no reply arrives in time.
func (n *Node) RPC(dest string, body Body, timeout time.Duration) (Message, error) {
	msgID, replies := n.addPending()
	defer n.takePending(msgID)
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	n.Send(dest, body.with("msg_id", msgID))
	select {
	case reply := <-replies:
		return reply, errorOf(reply)
	case <-timer.C:
		return Message{}, &RPCError{Timeout, fmt.Sprintf("%s did not reply to %s", dest, body["type"])}
	}
}

func errorOf(reply Message) error {
	if reply.header.Type != "error" {
		return nil
	}
	var rpcError RPCError
	if err := reply.Decode(&rpcError); err != nil {
		return err
	}
	return &rpcError
}

// addPending returns a new msg_id and the channel on which its reply will arrive.
func (n *Node) addPending() (int64, chan Message) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.lastMsgID++
	// With room for the reply, delivering it never blocks, even if the caller has just timed out.
	replies := make(chan Message, 1)
	n.pending[n.lastMsgID] = replies
	return n.lastMsgID, replies
}

// takePending removes and returns the channel of a request, or nil if nobody is waiting.
func (n *Node) takePending(msgID int64) chan Message {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	replies := n.pending[msgID]
	delete(n.pending, msgID)
	return replies
}

// Run handles messages until the end of the input.
func (n *Node) Run() {
	decoder := json.NewDecoder(os.Stdin)
	for {
		var message Message
		err := decoder.Decode(&message)
		if err == io.EOF {
			break
		}
		if err == nil {
			err = n.receive(message)
		}
		if err != nil {
			log.Fatalf("cannot read a message: %v", err)
		}
	}

	finished := make(chan struct{})
	go func() {
		n.running.Wait()
		close(finished)
	}()
	select {
	case <-finished:
	case <-time.After(exitTimeout):
	}
}

// receive never waits for a handler, because the handler may be waiting for the next message.
func (n *Node) receive(message Message) error {
	if err := message.Decode(&message.header); err != nil {
		return err
	}

	if message.header.InReplyTo != nil {
		// A reply that is late or duplicated finds nobody waiting.
		if replies := n.takePending(*message.header.InReplyTo); replies != nil {
			replies <- message
		}
		return nil
	}

	if message.header.Type == "init" {
		if err := n.initialize(message); err != nil {
			return err
		}
	}
	n.running.Add(1)
	go func() {
		defer n.running.Done()
		<-n.initialized
		n.handle(message)
	}()
	return nil
}

func (n *Node) initialize(request Message) error {
	var body struct {
		NodeID  string   `json:"node_id"`
		NodeIDs []string `json:"node_ids"`
	}
	if err := request.Decode(&body); err != nil {
		return err
	}

	n.ID = body.NodeID
	n.NodeIDs = body.NodeIDs
	for _, other := range n.NodeIDs {
		if other != n.ID {
			n.Peers = append(n.Peers, other)
		}
	}
	close(n.initialized)
	return nil
}

func (n *Node) handle(request Message) {
	handler, found := n.handlers[request.header.Type]
	if !found {
		handler = reject
	}
	err := handler(request)
	if err == nil {
		return
	}

	log.Printf("%s from %s failed: %v", request.header.Type, request.Src, err)
	var rpcError *RPCError
	if !errors.As(err, &rpcError) {
		rpcError = &RPCError{Crash, err.Error()}
	}
	n.respond(request, Body{"type": "error", "code": rpcError.Code, "text": rpcError.Text})
}

func reject(request Message) error {
	return &RPCError{NotSupported, "no handler for " + request.header.Type}
}

// KV is a client of a key-value service. Its methods fail as Node.RPC does.
type KV struct {
	node    *Node
	service string
}

// NewKV returns a client of the service "lin-kv", "seq-kv" or "lww-kv".
func NewKV(node *Node, service string) KV {
	return KV{node, service}
}

// Read unmarshals the value of key into target, and reports whether the key exists.
func (kv KV) Read(key, target any) (bool, error) {
	reply, err := kv.node.RPC(kv.service, Body{"type": "read", "key": key}, kvTimeout)
	if HasCode(err, KeyDoesNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	var body struct {
		Value json.RawMessage `json:"value"`
	}
	if err := reply.Decode(&body); err != nil {
		return false, err
	}
	return true, json.Unmarshal(body.Value, target)
}

// Write sets key to value.
func (kv KV) Write(key, value any) error {
	_, err := kv.node.RPC(kv.service, Body{"type": "write", "key": key, "value": value}, kvTimeout)
	return err
}

// CAS sets key to the value to if it equals from or does not exist, and reports whether it was set.
// lww-kv cannot create a key this way, and fails with KeyDoesNotExist.
func (kv KV) CAS(key, from, to any) (bool, error) {
	request := Body{"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": true}
	_, err := kv.node.RPC(kv.service, request, kvTimeout)
	if HasCode(err, PreconditionFailed) {
		return false, nil
	}
	return err == nil, err
}

// Always makes the run invalid if condition is false. The details are shown as evidence.
func Always(name string, condition bool, details any) {
	writeJSON(os.Stderr, Body{"assert": "always", "name": name, "ok": condition, "details": details})
}

// Agree makes the run invalid if any node ever reports another value for this name and key.
func Agree(name string, key, value any) {
	writeJSON(os.Stderr, Body{"assert": "agree", "name": name, "key": key, "value": value})
}

// Sometimes lists name as a gap in coverage unless condition is true at least once.
func Sometimes(name string, condition bool) {
	writeJSON(os.Stderr, Body{"assert": "sometimes", "name": name, "ok": condition})
}

// writeJSON writes one line. Lines never interleave, because the encoder calls Write once, and
// os.File serializes concurrent writes.
func writeJSON(file *os.File, value any) {
	if err := json.NewEncoder(file).Encode(value); err != nil {
		log.Panicf("cannot write %v: %v", value, err)
	}
}
