// A single-node broadcast server with a data race: goroutines write to a map without a lock.
package main

import (
	"bufio"
	"encoding/json"
	"os"
)

var seen = map[any]bool{}

func handle(line string) {
	var request struct {
		Src  string
		Body map[string]any
	}
	json.Unmarshal([]byte(line), &request)
	reply := map[string]any{"type": request.Body["type"].(string) + "_ok", "in_reply_to": request.Body["msg_id"]}
	switch request.Body["type"] {
	case "broadcast":
		seen[request.Body["message"]] = true
	case "read":
		messages := []any{}
		for message := range seen {
			messages = append(messages, message)
		}
		reply["messages"] = messages
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{"src": "n0", "dest": request.Src, "body": reply})
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go handle(lines.Text())
	}
}
