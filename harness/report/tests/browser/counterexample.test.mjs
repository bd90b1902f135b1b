// Tests the timelines and dependency graphs in the report of a run, on the page of a hunt, and in
// the report of a checked history.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ready, saveScreenshot, textOf, withPage } from "./browser.mjs";
import { reportPath, runDirectory, runSwelkie, scratch } from "./runs.mjs";

const anomaliesOf = (kind) => JSON.parse(readFileSync(join(runDirectory(kind), "results.json"), "utf8")).anomalies;

/** Checks a history, which must be invalid, and returns the path of its report. */
function checkedReport(workload, events, ...args) {
  const [history, report] = ["history.jsonl", "report.html"].map((name) => join(scratch(), name));
  writeFileSync(history, events.map((event) => JSON.stringify(event)).join("\n"));
  runSwelkie(["check", "-w", workload, history, "--report", report, ...args], 1);
  return report;
}

/** Returns the invocation and completion of an operation. */
const operation = (process, f, value, fields = {}) => ["invoke", "ok"].map((type) => ({ process, type, f, value, ...fields }));

const expandAll = (page) => page.evaluate(() => document.querySelectorAll("details").forEach((details) => (details.open = true)));

/** Selects an anomaly in the report of a run, and returns its figure. */
async function selectFigure(page, index) {
  await ready(page);
  await page.locator(`.cause a[href="#anomaly-${index}"]`).first().dispatchEvent("click");
  const figure = page.locator(`#anomaly-${index} .counterexample`);
  await figure.waitFor();
  await assertLegible(page);
  return figure;
}

/** Returns the bounding boxes of the elements that match `selector`. */
const boxes = (parent, selector) => parent.locator(selector).evaluateAll((all) => all.map((element) => element.getBoundingClientRect().toJSON()));

const contains = (box, x, y) => box.left - 1 <= x && x <= box.right + 1 && box.top - 1 <= y && y <= box.bottom + 1;
const center = (box) => [(box.left + box.right) / 2, (box.top + box.bottom) / 2];

/** Asserts that no text is clipped or overlaps other text, and that the page does not scroll sideways. */
async function assertLegible(page) {
  await expandAll(page);
  const problems = await page.evaluate(() => {
    const found = [];
    if (document.documentElement.scrollWidth > innerWidth) found.push("the page is too wide");
    for (const svg of document.querySelectorAll(".counterexample svg")) {
      const texts = [...svg.querySelectorAll("text")].map((text) => [text, text.getBoundingClientRect()]);
      for (const [i, [text, box]] of texts.entries()) {
        const frame = (text.parentNode.querySelector(":scope > rect") ?? svg).getBoundingClientRect();
        if (box.left < frame.left - 1 || box.right > frame.right + 1) found.push(`${text.textContent} is clipped`);
        for (const [other, { left, right, top, bottom }] of texts.slice(0, i)) {
          if (box.left < right - 1 && left < box.right - 1 && box.top < bottom - 1 && top < box.bottom - 1) found.push(`${text.textContent} overlaps ${other.textContent}`);
        }
      }
    }
    return found;
  });
  assert.deepEqual(problems, []);
}

test("timeline agrees with results.json", async () => {
  await withPage(reportPath("staleReads"), {}, async (page) => {
    for (const [index, { counterexample }] of anomaliesOf("staleReads").entries()) {
      const figure = await selectFigure(page, index);
      const bar = async (id) => (await boxes(figure, `.operation[data-index="${id}"]`))[0];
      const { operations, order, offender } = counterexample;
      const points = (await boxes(figure, ".step circle")).map(center);
      assert.equal(points.length, order.length);
      for (const [step, id] of order.entries()) {
        assert.ok(contains(await bar(id), ...points[step]), `point ${step} is within its operation`);
        assert.ok(step === 0 || points[step - 1][0] < points[step][0]);
      }
      const bars = await Promise.all(operations.map(({ index: id }) => bar(id)));
      for (const [i, first] of operations.entries()) {
        for (const [j, second] of operations.entries()) {
          assert.equal(bars[i].right < bars[j].left, first.end !== null && first.end < second.begin, `${i} before ${j}`);
        }
      }
      const { node, client } = operations.find(({ index: id }) => id === offender);
      assert.match(await textOf(figure, "h3"), new RegExp(`read on ${node} while it was in the minority partition$`));
      assert.equal(await textOf(figure, ".lane-names .offender"), `c${client} on ${node}`);
      const middle = center(await bar(offender));
      assert.ok((await boxes(figure, ".fault .target")).some((box) => contains(box, ...middle)));
    }
    await saveScreenshot(page.locator("#anomalies"), "timelines");
  });
});

test("graph agrees with results.json", async () => {
  await withPage(reportPath("lostUpdates"), {}, async (page) => {
    const seen = { graphs: 0, tables: 0 };
    for (const [index, { counterexample }] of anomaliesOf("lostUpdates").entries()) {
      if (!counterexample) continue;
      const figure = await selectFigure(page, index);
      const [cycle] = counterexample.cycles;
      seen[cycle ? "graphs" : "tables"] += 1;
      if (!cycle) {
        const steps = counterexample.transactions.flatMap((transaction) => transaction.steps);
        assert.equal(await figure.locator(".involved").count(), steps.filter(({ key }) => key === counterexample.key).length);
        continue;
      }
      const labels = cycle.edges.map(({ kind, key, value }) => (key === null ? kind : `${kind} key ${key}, value ${value}`));
      assert.deepEqual(await figure.locator(".edge text").allTextContents(), labels);
      const tips = await boxes(figure, ".edge .tip");
      for (const [i, { to, to_step: step }] of cycle.edges.entries()) {
        const cells = await boxes(figure, `.transaction[data-index="${to}"] rect`);
        assert.ok(contains(cells[(step ?? -1) + 1], center(tips[i])[0], tips[i].bottom), `edge ${i} ends at its step`);
      }
    }
    assert.ok(seen.graphs > 0 && seen.tables > 0);
    await saveScreenshot(page.locator("#anomalies"), "graphs");
  });
});

test("offender is in view in a narrow dark window", async () => {
  await withPage(reportPath("staleValue"), { viewport: { width: 390, height: 800 }, colorScheme: "dark" }, async (page) => {
    await ready(page);
    const figure = page.locator(".counterexample").first();
    const [[view], [offender]] = [await boxes(figure, ".pan"), await boxes(figure, ".operation.offender")];
    assert.ok(view.left <= offender.left && offender.right <= view.right && view.right <= 390);
    assert.equal(await figure.evaluate((element) => getComputedStyle(element).color), await page.locator("body").evaluate((body) => getComputedStyle(body).color));
    await saveScreenshot(figure, "timeline-narrow");
  });
});

test("dozens of clients without nodes or times", async () => {
  // Each indeterminate write explains one read, and there is one read too many.
  const writes = Array.from({ length: 24 }, (_, i) => operation(i, "write", 1)[0]);
  const rounds = Array.from({ length: 25 }, (_, i) => [...operation(30 + i, "write", 2), ...operation(60 + i, "read", 1)]);
  const events = [...writes, ...rounds.flat()];
  await withPage(checkedReport("lin-kv", events), {}, async (page) => {
    await assertLegible(page);
    assert.equal(await textOf(page, ".counterexample h3"), "Stale read");
    assert.equal(await textOf(page, ".lane-names .offender"), "c84");
    assert.ok((await page.locator(".lane-names text").count()) > 36);
    assert.equal(await page.locator(".operation.unused").count(), 0);
    assert.match(await textOf(page, ".remark"), /\d+ earlier operations/);
    assert.equal(await page.locator(".tick").count(), 0);
    await saveScreenshot(page.locator("#anomalies"), "timeline-clients");
  });
});

test("long cycle is cut short", async () => {
  const size = 20;
  const ring = Array.from({ length: size }, (_, i) => operation(i, "txn", [["w", i, 1], ["r", (i + 1) % size, 1]]));
  const events = [0, 1].flatMap((side) => ring.map((pair) => pair[side]));
  await withPage(checkedReport("txn-rw-register", events), {}, async (page) => {
    await assertLegible(page);
    assert.equal(await textOf(page, ".edge.omitted"), "8 more edges");
    await saveScreenshot(page.locator("#anomalies"), "graph-long");
  });
});

test("hostile strings are only text", async () => {
  const hostile = `</text></svg></pre><img src=x onerror=alert(1)>\u202e\u001b[31m"'${"W".repeat(5000)}`;
  const fields = { node: hostile };
  const key = "<img src=x>";
  const reports = [
    checkedReport("lin-kv", [["write", hostile], ["write", "<img>"], ["read", hostile]].flatMap(([f, value]) => operation(0, f, [key, value], fields))),
    checkedReport("txn-rw-register", [["w", key, hostile], ["r", key, null], ["r", key, "<img>"]].flatMap((step, i) => operation(i, "txn", [step], fields))),
  ];
  for (const [index, report] of reports.entries()) {
    await withPage(report, {}, async (page) => {
      await assertLegible(page);
      assert.equal(await page.locator("img, script").count(), 0);
      assert.ok((await page.locator(".counterexample svg").count()) > 0);
      const text = await textOf(page, "main");
      assert.ok(text.includes(key) && !text.includes("\u202e") && !text.includes("\u001b"));
      await saveScreenshot(page.locator("#anomalies"), `hostile-${index}`);
    });
  }
});

test("hunt page has the figure of the minimized run", async () => {
  const args = ["-w", "txn-list-append", "--builtin", "broken-lost-update", "--latency", "10", "--stress-count", "1", "--budget", "5", "--seed", "1"];
  const { run, findings } = JSON.parse(runSwelkie(["hunt", ...args, "--store", scratch(), "--json"], 1));
  const figures = async (page) => {
    await assertLegible(page);
    return page.locator(".counterexample").evaluateAll((all) => all.map((figure) => figure.innerHTML));
  };
  await withPage(run.report, {}, async (page) => {
    const [first] = await figures(page);
    assert.equal(await page.locator(".counterexample pre").first().evaluate((pre) => getComputedStyle(pre).whiteSpace), "pre");
    await saveScreenshot(page.locator("main"), "hunt");
    await withPage(join(findings[0].run.directory, "report.html"), {}, async (report) => assert.ok((await figures(report)).includes(first)));
  });
});
