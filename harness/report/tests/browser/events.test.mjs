// Tests the events in the diagram: the axis in event order, log lines, the list and the search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultAxisName, OrderAxis } from "../../src/html/assets/axis.js";
import { findCauses } from "../../src/html/assets/causes.js";
import { listedEvents } from "../../src/html/assets/event-list.js";
import { describeEvent } from "../../src/html/assets/event-text.js";
import { filterEvents, filterMask } from "../../src/html/assets/filter.js";
import { logMarks } from "../../src/html/assets/logs.js";
import { makeFrame } from "../../src/html/assets/timeline.js";
import { layOutTracks } from "../../src/html/assets/tracks.js";
import { parseHash } from "../../src/html/assets/view.js";
import { openTab, ready, saveScreenshot, search, settled, textOf, withPage } from "./browser.mjs";
import { load, reportPath, runDirectory, runSwelkie } from "./runs.mjs";

const NO_FILTER = { endpoint: -1, type: -1, rows: null, events: null };

/** Returns the node or client, and the label, of each line that `swelkie show --timeline` prints. */
function printedEntries(kind, ...filters) {
  const output = runSwelkie(["show", runDirectory(kind), "--timeline", "--all", ...filters], 0);
  const lines = output.matchAll(/^ *\d+\.\d+s  (\S*) +(\w+)/gm);
  return Array.from(lines, ([, source, label]) => `${source} ${label}`);
}

function listedEntries(run, filter) {
  const events = listedEvents(run, filterEvents(run, filter, filterMask(run, filter)));
  return Array.from(events, (event) => describeEvent(run, event)).map(({ source, label }) => `${source} ${label}`);
}

/** Opens the report of a fixture run, shows its timeline and calls `action` with the page. */
function withDiagram(kind, action) {
  return withPage(reportPath(kind), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    await page.locator(".entry").first().waitFor();
    await action(page);
  });
}

for (const kind of ["logged", "killed"]) {
  test(`list has the entries of show --timeline (${kind})`, async () => {
    const run = await load(reportPath(kind));
    const entries = listedEntries(run, NO_FILTER);
    const printed = printedEntries(kind);
    assert.deepEqual(entries.filter((entry) => !entry.endsWith(" receive")), printed);
    assert.equal(entries.length - printed.length, run.messages.outcome.filter((outcome) => outcome === 0).length, "each delivery has an entry");
    assert.deepEqual(listedEntries(run, { ...NO_FILTER, endpoint: run.endpointIndex("n1") }), printedEntries(kind, "--node", "n1"));
    const ofType = listedEntries(run, { ...NO_FILTER, type: run.kinds.indexOf("gossip") });
    assert.deepEqual(ofType.filter((entry) => !entry.endsWith(" receive")), printedEntries(kind, "--type", "gossip"));
  });
}

test("event order is the default only if times coincide", async () => {
  assert.equal(defaultAxisName(await load(reportPath("logged"))), "order");
  assert.equal(defaultAxisName(await load(reportPath("lost"))), "time");
});

test("in event order, causes come before their effects", async () => {
  const run = await load(reportPath("logged"));
  const { count, sent, endTime } = new OrderAxis(run).messages;
  assert.ok(run.messages.sent.every((time, row) => time === run.messages.endTime[row]), "the run has no latency");

  for (let row = 0; row < count; row += 1) {
    assert.ok(sent[row] < endTime[row], `message ${row}`);
    for (const cause of findCauses(run, row).before) assert.ok(endTime[cause] < sent[row], `cause ${cause} of ${row}`);
  }
});

test("failure opens at the events of its first anomaly", async () => {
  await withDiagram("logged", async (page) => {
    assert.equal(await page.getByLabel("axis").inputValue(), "order");
    assert.match(await textOf(page, "#diagram .period"), /\(\d\d events\)/);
    assert.match(await textOf(page, ".entry.evidence"), /broadcast 4$/);
    assert.match(await textOf(page, ".entry.dropped"), /gossip to n4, dropped: blocked by nemesis-partition-1/);
    await saveScreenshot(page, "events-logged");

    await page.getByLabel("axis").selectOption("time");
    assert.match(await textOf(page, "#diagram .period"), /^1\.\d+ s to 1\.\d+ s \(\d+ ms\)/);
  });
});

test("report opens on the whole timeline of its first anomaly", async () => {
  const printed = JSON.parse(runSwelkie(["show", runDirectory("lostUpdates"), "--timeline", "--json"], 0));
  const messages = printed.filter(({ event }) => event === "message").length;
  const expected = printed.length + messages;
  await withDiagram("lostUpdates", async (page) => {
    const listed = async () => Number(await page.locator(".entry").first().getAttribute("aria-setsize"));
    assert.equal(await listed(), expected);
    assert.match(await textOf(page, "#diagram .period"), new RegExp(`: ${messages} messages, filtered`));

    await page.click("text=show unrelated events");
    await settled(page);
    await page.reload();
    await ready(page);
    const all = await listed();
    assert.ok(all > expected, "a link keeps the unrelated events");

    await page.click(".cause.current > a");
    await page.locator(`.entry[aria-setsize="${expected}"]`).first().waitFor();
    assert.match(await textOf(page, ".entry.evidence .time"), /^\d+\.\d{6}s$/);
    assert.match(await textOf(page, "#diagram .period"), new RegExp(`: ${messages} messages, filtered`));
    await saveScreenshot(page, "events-excerpt");

    await page.reload();
    await ready(page);
    assert.equal(await listed(), expected, "a link keeps the excerpt");
    await page.click("text=show unrelated events");
    await page.locator(`.entry[aria-setsize="${all}"]`).first().waitFor();
  });
});

test("dense messages are drawn as their density", async () => {
  await withDiagram("allFaults", async (page) => {
    await page.click("#whole-run");
    assert.match(await textOf(page, "#diagram .period"), /zoom in to see individual messages$/);
    await saveScreenshot(page, "events-dense");
  });
});

test("flat charts are collapsed", async () => {
  await withDiagram("lost", async (page) => {
    assert.deepEqual(await page.locator("details.flat:not([open]) > summary").allTextContents(), ["Latency: flat at 0\u00a0s"]);
  });
});

test("log line is on its node's track and in the list", async () => {
  const run = await load(reportPath("logged"));
  await withDiagram("logged", async (page) => {
    await page.locator(".entry.log", { hasText: "learned 4 from n2" }).click();
    await page.focus("#diagram .timeline");
    await page.keyboard.press("-");
    assert.equal(await textOf(page, ".event-details pre"), "learned 4 from n2");

    const { events, selection } = parseHash(await page.evaluate(() => location.hash));
    const stage = await page.locator("#diagram .timeline").boundingBox();
    const layout = layOutTracks(run, stage.height - makeFrame(new OrderAxis(run), 0, 0).height);
    const frame = makeFrame(new OrderAxis(run), stage.width, layout.height, events);
    const mark = logMarks(frame, layout, null).find(({ event }) => event === selection.event);
    assert.equal(mark.y, frame.top + layout.tracks[run.endpointIndex("n1")].middle);

    await page.keyboard.press("Escape");
    await page.mouse.click(stage.x + mark.x, stage.y + mark.y);
    assert.match(await textOf(page, '.entry[aria-selected="true"]'), /n1loglearned 4 from n2$/);

    await page.focus(".event-list");
    await page.keyboard.press("ArrowDown");
    assert.match(await textOf(page, ".details h3"), /^gossip: n1 → /);
  });
});

test("one search finds messages and log lines", async () => {
  await withDiagram("logged", async (page) => {
    assert.match(await search(page, "LEARNED 4 "), /^0 messages and 4 other events/);
    assert.deepEqual(await page.locator(".entry .source").allTextContents(), ["n2", "n1", "n0", "n3"]);

    assert.match(await search(page, '"message":4}'), /^5 messages and 0 other events/);
    assert.equal(await page.locator(".entry", { hasText: "send" }).count(), 5);
    assert.match(await textOf(page, "#diagram .period"), /: 5 messages, filtered/);

    await search(page, "learned 9 from c");
    assert.equal(await page.locator(".entry:not(.outside)").count(), 1, "the diagram moves to the result");
    await search(page, "text that occurs nowhere");
    assert.equal(await textOf(page, ".event-list"), "No events match.");
  });
});

test("log lines are escaped", async () => {
  await withDiagram("hostile", async (page) => {
    await search(page, "onerror");
    await page.locator(".entry.log").first().click();
    assert.match(await textOf(page, ".event-details pre"), /^<\/pre><\/details><img src=x onerror=alert\(1\)>/);

    await search(page, "\u202e");
    assert.match(await textOf(page, ".entry.log"), /\\u\{202e\}/);
    assert.doesNotMatch(await page.locator("body").innerText(), /[\u0000-\u0008\u001b\u202e]/);
    assert.equal(await page.locator("img").count(), 0);
  });
});

test("heavy logs stay usable", async () => {
  const { events } = await load(reportPath("noisy"));
  assert.ok(events.notes.count > 50_000, `${events.notes.count} lines`);
  assert.ok(events.columnTimes.length < events.count / 20, "bursts of lines share columns");

  await withDiagram("noisy", async (page) => {
    await page.click("#whole-run");
    await page.focus(".event-list");
    await page.keyboard.press("End");
    await settled(page);
    assert.equal(await page.locator('.entry[aria-selected="true"]').getAttribute("aria-posinset"), await page.locator(".entry").first().getAttribute("aria-setsize"));
    assert.ok((await page.locator(".entry").count()) < 50);

    assert.match(await search(page, "noise 3999 for 2"), /^0 messages and 2 other events/);
    await saveScreenshot(page, "events-noisy");
  });
});
