// Checks the data embedded in report.html against messages.jsonl and history.jsonl, which these
// tests parse independently.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { faultModel } from "../../src/html/assets/faults.js";
import { searchRun } from "../../src/html/assets/search.js";
import { readJsonLines, load, reportPath, runDirectory, runSwelkie, scratch } from "./runs.mjs";

for (const kind of ["valid", "allFaults", "inferred"]) {
  test(`messages match the journal (${kind})`, async () => {
    const run = await load(reportPath(kind));
    const { messages } = run;
    const records = readJsonLines(join(runDirectory(kind), "messages.jsonl"));
    const sent = records.filter((record) => record.event === "send" || record.event === "duplicate");
    assert.equal(messages.count, sent.length);
    const bodies = new Map();
    for (let row = 0; row < messages.count; row += 1) {
      const record = sent[row];
      if (record.event === "send") bodies.set(record.id, record);
      const origin = bodies.get(record.id);
      assert.equal(messages.id[row], record.id);
      assert.equal(messages.sent[row], record.time);
      assert.equal(messages.duplicate[row], record.event === "duplicate" ? 1 : 0);
      assert.equal(run.endpoints[messages.src[row]].name, origin.src);
      assert.equal(run.endpoints[messages.dest[row]].name, origin.dest);
      assert.equal(run.kinds[messages.kind[row]], origin.body.type ?? "");
      assert.equal(messages.size[row], Buffer.byteLength(await run.body(row)));
      assert.deepEqual(JSON.parse(await run.body(row)), origin.body);
      const { in_reply_to: replies } = origin.body;
      if (messages.request[row] >= 0) {
        const request = bodies.get(messages.id[messages.request[row]]);
        assert.deepEqual([request.src, request.dest, request.body.msg_id], [origin.dest, origin.src, replies]);
      }
    }
    checkOutcomes(run, records);
  });
}

/** Checks the deliveries and drops, including drop reasons and faults. */
function checkOutcomes(run, records) {
  const { messages } = run;
  const describe = (id, time, outcome, reason, fault) => `${id} ${time} ${outcome} ${reason ?? ""} ${fault ?? ""}`;
  const seen = [];
  let inFlight = 0;
  for (let row = 0; row < messages.count; row += 1) {
    if (messages.outcome[row] === 1) {
      assert.ok(Number.isNaN(messages.endTime[row]));
      inFlight += 1;
      continue;
    }
    const reason = messages.reason[row] === 255 ? null : run.reasons[messages.reason[row]];
    const fault = messages.fault[row] === 65535 ? null : run.faults[messages.fault[row]];
    seen.push(describe(messages.id[row], messages.endTime[row], messages.outcome[row] === 0 ? "deliver" : "drop", reason, fault));
  }
  const recorded = records.filter((record) => record.event === "deliver" || record.event === "drop");
  assert.equal(recorded.length + inFlight, messages.count);
  assert.deepEqual(seen.sort(), recorded.map((record) => describe(record.id, record.time, record.event, record.reason, record.fault)).sort());
}

test("operations match the history", async () => {
  const { operations, endpoints } = await load(reportPath("lost"));
  const records = readJsonLines(join(runDirectory("lost"), "history.jsonl")).filter((record) => record.process !== "nemesis");
  const invoked = records.filter((record) => record.type === "invoke");
  const completed = new Map(records.filter((record) => record.type !== "invoke").map((record) => [record.op, record]));
  assert.equal(operations.count, invoked.length);
  for (let index = 0; index < operations.count; index += 1) {
    const invocation = invoked[index];
    const completion = completed.get(invocation.op);
    assert.equal(operations.process[index], invocation.process);
    assert.equal(operations.f[operations.fIndex[index]], invocation.f);
    assert.equal(endpoints[operations.node[index]].name, invocation.node);
    assert.equal(endpoints[operations.client[index]].name, invocation.client);
    assert.equal(operations.invoked[index], invocation.time);
    assert.deepEqual(JSON.parse(operations.input(index)), invocation.value);
    assert.equal(operations.recovery[index], invocation.recovery ? 1 : 0);
    assert.equal(["ok", "fail", "info", undefined][operations.outcome[index]], completion?.type);
    if (completion) assert.equal(operations.completed[index], completion.time);
    if (completion?.type === "ok") assert.deepEqual(JSON.parse(operations.output(index)), completion.value);
    assert.equal(operations.error(index) !== null, completion?.error !== undefined);
  }
});

test("arrivals and drops refer to messages with the value", async () => {
  const run = await load(reportPath("lost"));
  const { messages, propagation } = run;
  assert.ok(propagation.exact && propagation.drops.complete && propagation.manifest);
  let drops = 0;
  for (let value = 0; value < propagation.values.count; value += 1) {
    const text = propagation.values.text(value);
    assert.equal(propagation.indexOf(text), value);
    const assertContainsValue = async (row) => {
      const manifest = propagation.manifest.value.subarray(propagation.manifest.offset[row], propagation.manifest.offset[row + 1]);
      assert.ok(manifest.includes(value));
      assert.ok((await run.body(row)).includes(text));
    };
    for (let drop = propagation.drops.offset[value]; drop < propagation.drops.offset[value + 1]; drop += 1) {
      assert.equal(messages.outcome[propagation.drops.row[drop]], 2);
      assert.equal(messages.dest[propagation.drops.row[drop]], propagation.drops.endpoint[drop]);
      await assertContainsValue(propagation.drops.row[drop]);
      drops += 1;
    }
    const { arrivals } = propagation;
    for (let arrival = arrivals.offset[value]; arrival < arrivals.offset[value + 1]; arrival += 1) {
      const row = arrivals.row[arrival];
      assert.equal(messages.dest[row], arrivals.endpoint[arrival]);
      assert.equal(messages.endTime[row], arrivals.time[arrival]);
      const parent = arrivals.parent[arrival];
      if (parent >= 0) assert.equal(arrivals.endpoint[parent], messages.src[row]);
      await assertContainsValue(row);
    }
  }
  assert.ok(drops > 0);
});

test("lost values are missing from final reads", async () => {
  const run = await load(reportPath("lost"));
  const lost = run.report.anomalies.map((anomaly, index) => ({ ...anomaly, index })).filter((anomaly) => anomaly.kind === "lost" && anomaly.value);
  assert.ok(lost.length > 0);
  for (const { index, value, node } of lost) {
    const found = run.anomalyValue(index);
    assert.equal(found, run.propagation.indexOf(value));
    assert.equal(run.propagation.values.presence(found, run.endpointIndex(node)), "missing");
  }
});

test("search finds exactly the matching bodies", async () => {
  const run = await load(reportPath("large"));
  const progress = [];
  const wanted = '"message":117';
  const { rows } = await searchRun(run, wanted.toUpperCase(), (fraction) => progress.push(fraction));
  const expected = [];
  for (let row = 0; row < run.messages.count; row += 1) {
    if ((await run.body(row)).includes(wanted)) expected.push(row);
  }
  assert.deepEqual([...rows], expected);
  assert.ok(expected.length > 0 && progress.at(-1) > 0.5);
  assert.equal((await searchRun(run, "text that occurs nowhere")).rows.length, 0);
  // A match that spans two bodies does not count.
  assert.equal((await searchRun(run, "}{")).rows.length, 0);
  await assert.rejects(searchRun(run, "x", undefined, AbortSignal.abort()));
});

test("uptimes last from each start to the next kill", async () => {
  const run = await load(reportPath("killed"));
  const kills = run.report.faults.filter((fault) => fault.start_ns !== null && fault.action === "kill");
  assert.ok(kills.length > 0);
  for (const { nodes, start_ns: start } of kills) {
    for (const node of nodes) assert.ok(run.uptimes[run.endpointIndex(node)].some((uptime) => uptime.to === start), `${node} ${start}`);
  }

  const starts = readJsonLines(join(runDirectory("killed"), "events.jsonl")).filter((record) => record.event === "start");
  for (const [node, uptimes] of run.uptimes.entries()) {
    const expected = starts.filter((record) => record.node === run.endpoints[node].name).map((record) => record.time);
    assert.deepEqual(uptimes.map((uptime) => uptime.from), expected);
  }
});

test("downtimes do not depend on the window of the report", async () => {
  const downtimes = (run) => faultModel(run).states.filter(({ kind }) => kind === "down").map(({ endpoint, from, to, faultName }) => ({ endpoint, from, to, faultName }));
  const expected = downtimes(await load(reportPath("killed")));
  assert.ok(expected.length > 0);

  const path = join(scratch(), "part.html");
  for (const window of [["--from", "3s"], ["--to", "1s"], ["--from", "4s", "--to", "9s"], ["--limit", "20"]]) {
    runSwelkie(["report", runDirectory("killed"), ...window, "--out", path], 0);
    assert.deepEqual(downtimes(await load(path)), expected, window.join(" "));
  }
});
