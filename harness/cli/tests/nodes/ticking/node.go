// An echo node that sends its current time and a random number to a random peer every 100 ms.
package main

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"os"
	"sync"
	"time"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var (
	lock  sync.Mutex
	nodeID    string
	peers []any
)

func send(dest string, body map[string]any) {
	line, _ := json.Marshal(message{nodeID, dest, body})
	lock.Lock()
	defer lock.Unlock()
	os.Stdout.Write(append(line, '\n'))
}

func tick() {
	for now := range time.Tick(100 * time.Millisecond) {
		random := make([]byte, 1)
		rand.Read(random)
		peer := peers[int(random[0])%len(peers)].(string)
		send(peer, map[string]any{"type": "tick", "time": now.UnixNano(), "random": random[0]})
	}
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var request message
		json.Unmarshal(lines.Bytes(), &request)
		kind := request.Body["type"].(string)
		if kind == "init" {
			nodeID, peers = request.Body["node_id"].(string), request.Body["node_ids"].([]any)
			go tick()
		}
		if id, isRequest := request.Body["msg_id"]; isRequest {
			request.Body["type"], request.Body["in_reply_to"] = kind+"_ok", id
			go send(request.Src, request.Body)
		}
	}
}
