// Two correct designs for the kafka workload, which the argument selects:
//
//	entries   keeps each message under its own key of lin-kv, and reads one after another
//	leader    keeps the logs in the memory of n0, to which the other nodes forward all requests
//
// Like Maelstrom's Go library, the node exits when it gets a line of over 64 KiB.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
)

type object = map[string]any

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body object `json:"body"`
}

// A store has registers, which are nil until they are written.
type store interface {
	read(key string) any
	write(key string, value any)
	create(key string, value any) bool
}

var (
	self    string
	mutex   sync.Mutex // guards lastID and stdout
	lastID  float64
	pending sync.Map
	// tails has, for each log, an offset below which all are taken.
	tails sync.Map
)

func send(dest string, body object) {
	mutex.Lock()
	defer mutex.Unlock()
	json.NewEncoder(os.Stdout).Encode(message{self, dest, body})
}

func call(dest string, body object) object {
	mutex.Lock()
	lastID++
	body["msg_id"] = lastID
	mutex.Unlock()

	reply := make(chan object, 1)
	pending.Store(body["msg_id"], reply)
	send(dest, body)
	return <-reply
}

type linKV struct{}

func (linKV) read(key string) any {
	return call("lin-kv", object{"type": "read", "key": key})["value"]
}

func (linKV) write(key string, value any) {
	call("lin-kv", object{"type": "write", "key": key, "value": value})
}

func (linKV) create(key string, value any) bool {
	cas := object{"type": "cas", "key": key, "from": -1, "to": value, "create_if_not_exists": true}
	return call("lin-kv", cas)["type"] == "cas_ok"
}

type memory struct{ sync.Map }

func (m *memory) read(key string) any {
	value, _ := m.Load(key)
	return value
}

func (m *memory) write(key string, value any) {
	m.Store(key, value)
}

func (m *memory) create(key string, value any) bool {
	_, exists := m.LoadOrStore(key, value)
	return !exists
}

func entry(key any, offset int) string {
	return fmt.Sprintf("%s/%d", key, offset)
}

func serve(data store, request object) object {
	reply := object{"type": request["type"].(string) + "_ok"}
	switch request["type"] {
	case "send":
		tail, _ := tails.LoadOrStore(request["key"], 0)
		offset := tail.(int)
		for !data.create(entry(request["key"], offset), request["msg"]) {
			offset++
		}
		tails.Store(request["key"], offset+1)
		reply["offset"] = offset
	case "poll":
		messages := map[string][][]any{}
		for key, start := range request["offsets"].(object) {
			for offset := int(start.(float64)); ; offset++ {
				value := data.read(entry(key, offset))
				if value == nil {
					break
				}
				messages[key] = append(messages[key], []any{offset, value})
			}
		}
		reply["msgs"] = messages
	case "commit_offsets":
		for key, offset := range request["offsets"].(object) {
			data.write(key, offset)
		}
	case "list_committed_offsets":
		offsets := object{}
		for _, key := range request["keys"].([]any) {
			if offset := data.read(key.(string)); offset != nil {
				offsets[key.(string)] = offset
			}
		}
		reply["offsets"] = offsets
	}
	return reply
}

func handle(local *memory, request message) {
	id := request.Body["msg_id"]
	var reply object
	switch {
	case os.Args[1] == "entries":
		reply = serve(linKV{}, request.Body)
	case self == "n0" || request.Body["type"] == "init":
		reply = serve(local, request.Body)
	default:
		reply = call("n0", request.Body)
	}
	reply["in_reply_to"] = id
	send(request.Src, reply)
}

func main() {
	var local memory
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var received message
		if err := json.Unmarshal(lines.Bytes(), &received); err != nil {
			log.Fatal(err)
		}
		if self == "" {
			self = received.Dest
		}

		if reply, found := pending.LoadAndDelete(received.Body["in_reply_to"]); found {
			reply.(chan object) <- received.Body
		} else {
			go handle(&local, received)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
