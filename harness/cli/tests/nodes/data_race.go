// An echo node that counts its requests, without a mutex unless its argument is "locked".
package main

import (
	"encoding/json"
	"os"
	"sync"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var mutex sync.Mutex
var requests = map[string]*int{"init": new(int), "echo": new(int)}

func count(kind string) {
	if os.Args[1] == "locked" {
		mutex.Lock()
		defer mutex.Unlock()
	}
	*requests[kind]++
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request message
		if input.Decode(&request) != nil {
			return
		}
		body := request.Body
		kind := body["type"].(string)
		go count(kind)

		reply := map[string]any{"type": kind + "_ok", "in_reply_to": body["msg_id"]}
		if kind == "echo" {
			reply["echo"] = body["echo"]
		}
		output.Encode(message{request.Dest, request.Src, reply})
	}
}
