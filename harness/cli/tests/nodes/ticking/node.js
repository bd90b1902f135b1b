#!/usr/bin/env node
// An echo node that sends its current time and a random number to a random peer every 100 ms.
const lines = require("readline").createInterface({ input: process.stdin });
let nodeId, peers;

function send(dest, body) {
  console.log(JSON.stringify({ src: nodeId, dest, body }));
}

function tick() {
  const peer = peers[Math.floor(Math.random() * peers.length)];
  send(peer, { type: "tick", time: Date.now(), up: performance.now(), random: Math.random() });
}

lines.on("line", (line) => {
  const { src, body } = JSON.parse(line);
  if (body.type === "init") {
    nodeId = body.node_id;
    peers = body.node_ids;
    setInterval(tick, 100);
  }
  if ("msg_id" in body) {
    send(src, { ...body, type: body.type + "_ok", in_reply_to: body.msg_id });
  }
});
