#!/usr/bin/env node
// A stateless g-counter that reads from seq-kv and adds with compare-and-set.
const readline = require('readline');

let nodeId;
let nextId = 0;
const callbacks = new Map();

const send = (dest, body) => console.log(JSON.stringify({ src: nodeId, dest, body }));

const rpc = (body) => new Promise((resolve) => {
  const msg_id = ++nextId;
  callbacks.set(msg_id, resolve);
  send('seq-kv', { ...body, msg_id });
});

async function read() {
  const { value } = await rpc({ type: 'read', key: 'counter' });
  return value ?? 0; // the key is missing until the first add
}

async function add(delta) {
  for (;;) {
    const from = await read();
    const reply = await rpc({ type: 'cas', key: 'counter', from, to: from + delta, create_if_not_exists: true });
    if (reply.type === 'cas_ok') return;
  }
}

readline.createInterface({ input: process.stdin }).on('line', async (line) => {
  const { src, body } = JSON.parse(line);
  if (body.in_reply_to !== undefined) {
    callbacks.get(body.in_reply_to)(body);
    callbacks.delete(body.in_reply_to);
    return;
  }
  const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
  if (body.type === 'init') nodeId = body.node_id;
  if (body.type === 'add') await add(body.delta);
  if (body.type === 'read') reply.value = await read();
  send(src, reply);
});
