// A broadcast server for one node, with a goroutine for each request. Its argument names a bug that
// shows only if a goroutine is preempted at a lock. Without an argument, it is correct.
package main

import (
	"bufio"
	"encoding/json"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

var (
	bug string

	inboxLock sync.Mutex
	inbox     []any // New values, which a timer moves to slots.

	slotsLock sync.RWMutex
	slots     = map[int64]any{}
	lastSlot  int64

	stdoutLock sync.Mutex
)

func copyInbox() []any {
	inboxLock.Lock()
	defer inboxLock.Unlock()
	return append([]any{}, inbox...)
}

func store(slot int64, value any) {
	slotsLock.Lock()
	defer slotsLock.Unlock()
	slots[slot] = value
}

func broadcast(value any) {
	switch bug {
	case "copies":
		values := append(copyInbox(), value)
		inboxLock.Lock()
		inbox = values
		inboxLock.Unlock()
	case "upgrades":
		slotsLock.RLock()
		slot := int64(len(slots))
		slotsLock.RUnlock()
		store(slot, value)
	case "rereads":
		atomic.AddInt64(&lastSlot, 1)
		store(atomic.LoadInt64(&lastSlot), value)
	default:
		inboxLock.Lock()
		inbox = append(inbox, value)
		inboxLock.Unlock()
	}
}

func flush() {
	batch := copyInbox()
	for _, value := range batch {
		store(atomic.AddInt64(&lastSlot, 1), value)
	}

	inboxLock.Lock()
	defer inboxLock.Unlock()
	if bug == "clears" {
		inbox = nil
	} else if bug != "copies" {
		inbox = inbox[len(batch):]
	}
}

func read() []any {
	values := map[any]bool{}
	for _, value := range copyInbox() {
		values[value] = true
	}
	slotsLock.RLock()
	if bug == "nests" {
		// This waits forever if a writer has started to wait since the first lock.
		slotsLock.RLock()
		slotsLock.RUnlock()
	}
	for _, value := range slots {
		values[value] = true
	}
	slotsLock.RUnlock()

	list := []any{}
	for value := range values {
		list = append(list, value)
	}
	return list
}

func handle(line string) {
	var request struct {
		Src  string
		Body map[string]any
	}
	json.Unmarshal([]byte(line), &request)
	kind := request.Body["type"].(string)
	body := map[string]any{"type": kind + "_ok", "in_reply_to": request.Body["msg_id"]}
	switch kind {
	case "broadcast":
		broadcast(request.Body["message"])
	case "read":
		body["messages"] = read()
	}

	reply, _ := json.Marshal(map[string]any{"src": "n0", "dest": request.Src, "body": body})
	if bug != "mixes" {
		stdoutLock.Lock()
		defer stdoutLock.Unlock()
	}
	os.Stdout.Write(reply)
	os.Stdout.WriteString("\n")
}

func main() {
	if len(os.Args) > 1 {
		bug = os.Args[1]
	}
	if bug != "copies" {
		go func() {
			for range time.Tick(100 * time.Millisecond) {
				flush()
			}
		}()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go handle(lines.Text())
	}
}
