#!/usr/bin/env node
// A broadcast node whose messages have extra or unusual fields, a different one for each node.
// Serializers that write every field of a struct, with null for empty ones, produce such messages.
const lines = require('readline').createInterface({ input: process.stdin });
const seen = new Set();
let nodeId, peers;

const quirks = {
  n0: (message) => { message.body.took_ms = 3; },
  n1: (message) => { message.body.msg_id = null; },
  n2: (message) => { message.body.msg_id = 'a-uuid'; },
  n3: (message) => { message.trace = {}; },
  n4: (message) => { message.id = null; },
  n5: (message) => { message.src = 'n0'; },
  n6: (message) => { message.src = 'me'; },
};

const send = (dest, body) => {
  const message = { src: nodeId, dest, body };
  if (quirks[nodeId]) quirks[nodeId](message);
  console.log(JSON.stringify(message));
};

lines.on('line', (line) => {
  const { src, body } = JSON.parse(line);
  const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
  switch (body.type) {
    case 'init':
      nodeId = body.node_id;
      peers = body.node_ids.filter((id) => id !== nodeId);
      break;
    case 'broadcast':
      seen.add(body.message);
      peers.forEach((peer) => send(peer, { type: 'gossip', message: body.message }));
      break;
    case 'read':
      reply.messages = [...seen];
      break;
    case 'gossip':
      seen.add(body.message);
      return;
  }
  send(src, reply);
});
