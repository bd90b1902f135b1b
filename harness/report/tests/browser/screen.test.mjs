// Tests that a report opens on its answer, and that its parts fit one screen.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openTab, ready, saveScreenshot, settled, textOf, withPage } from "./browser.mjs";
import { load, reportPath, runDirectory, runWith } from "./runs.mjs";

const SCREENS = [{ width: 1400, height: 900 }, { width: 1000, height: 700 }];

/** For each run, the sentence and the picture that its first screen must show. */
const ANSWERS = {
  lost: [".cause.current", "#matrix .grid"],
  slow: [".cause.current", "#diagram .timeline"],
  chatty: [".cause.current", ".cause:not(.current)", "#links .grid"],
  staleReads: [".cause.current", ".anomaly.current .operation.offender"],
  lostUpdates: [".cause.current", ".anomaly.current table"],
  crashed: [".cause.current", ".anomaly.current .quoted"],
  storm: [".cause.current", "#links .grid"],
  valid: [".numbers", "#propagation .timeline"],
};

/** Asserts that all of an element can be seen without scrolling: nothing clips or covers its corners. */
async function assertInView(page, selector) {
  const hiddenCorners = await page.locator(selector).first().evaluate((element) => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    const corners = [left + 3, right - 3].flatMap((x) => [top + 3, bottom - 3].map((y) => [x, y]));
    const owner = element.closest("svg") ?? element;
    return corners.filter(([x, y]) => !owner.contains(document.elementFromPoint(x, y)));
  });
  assert.deepEqual(hiddenCorners, [], selector);
}

for (const [kind, answer] of Object.entries(ANSWERS)) {
  test(`first screen has the answer, and the timeline fits the next (${kind})`, async () => {
    for (const viewport of SCREENS) {
      await withPage(reportPath(kind), { viewport }, async (page) => {
        await ready(page);
        await settled(page);
        for (const selector of ["h1", "#copy", ...answer]) await assertInView(page, selector);
        assert.equal(await page.evaluate(() => location.hash), "");
        await saveScreenshot(page, `screen-${kind}-${viewport.width}`);

        await openTab(page, "timeline");
        for (const selector of [".overview", "#diagram .timeline", ".event-list", "#details"]) await assertInView(page, selector);
        assert.doesNotMatch(await textOf(page, ".event-list"), /init/);
        assert.equal(await page.evaluate(() => document.documentElement.scrollHeight), viewport.height);
      });
    }
  });
}

for (const [kind, expected] of [["confidential", /reached all recipients.*not required/s], ["ranges", /routes of the values are not shown/]]) {
  test(`valid run shows no value as missing (${kind})`, async () => {
    await withPage(reportPath(kind), {}, async (page) => {
      await ready(page);
      const text = await textOf(page, "#values");
      assert.match(text, expected);
      assert.match(text, /no value is missing/);
      assert.doesNotMatch(text, /MISSING|missing on|never/);
    });
  });
}

test("missed limit opens on the path of the slowest value", async () => {
  const { report } = await load(reportPath("slow"));
  await withPage(reportPath("slow"), {}, async (page) => {
    await ready(page);
    assert.match(await textOf(page, ".path"), new RegExp(`reached all 25 nodes after ${report.metrics["broadcast.propagation.time-to-all.max"]} ms`));

    const value = /Path of value (\d+)/.exec(await textOf(page, ".path h3"))[1];
    await page.locator(".entry .body").first().waitFor();
    for (const text of await page.locator(".entry .content").allTextContents()) assert.match(text, new RegExp(`[ =]${value}$`));
  });
});

test("each missed limit has one sentence with one figure, and its own picture", async () => {
  await withPage(reportPath("chatty"), {}, async (page) => {
    await ready(page);
    await settled(page);
    const [messages, latency] = await page.locator(".cause .sentence").allInnerTexts();
    assert.match(messages, /^`net\S+ < 2` does not hold: measured [\d.]+ messages per operation\.$/);
    assert.match(latency, /^`broadcast\S+ < 50ms` does not hold: measured [\d.]+ ms to [\d.]+ ms max stable latency\.$/);
    assert.match(await textOf(page, "#links .note"), /highest: \d+$/);

    await page.click(".cause >> nth=1");
    await page.locator("#timeline").getByText(/following value/).waitFor();
    assert.match(await textOf(page, ".path"), /reached all 25 nodes\./);
  });
});

test("rest of an explanation and the logs are one click away", async () => {
  await withPage(reportPath("logged"), {}, async (page) => {
    await ready(page);
    const summary = page.locator("#summary");
    for (const [fold, text] of [[".cause.current summary", /were dropped by/], ["#logs summary", /^n\d: learned/m]]) {
      assert.doesNotMatch(await summary.innerText(), text);
      await page.click(fold);
      assert.match(await summary.innerText(), text);
    }
  });
});

test("misspelled field is not repeated as a violation", async () => {
  await withPage(reportPath("misspelled"), {}, async (page) => {
    await ready(page);
    assert.equal((await page.locator("#summary").innerText()).match(/`messages` is missing/g).length, 1);
  });
});

test("selecting a cause moves the diagram, the list and the details", async () => {
  const { report } = await load(reportPath("lostUpdates"));
  const seconds = report.anomalies[report.causes[1].anomalies[0]].time_ns / 1e9;
  await withPage(reportPath("lostUpdates"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    await page.click(".cause >> nth=1");
    await settled(page);

    const isNear = (text, pattern, tolerance) => assert.ok(Math.abs(pattern.exec(text)[1] - seconds) < tolerance, text);
    isNear(await textOf(page, "#diagram .period"), / to ([\d.]+) s/, 0.05);
    isNear(await textOf(page, '.entry[aria-selected="true"]'), /^([\d.]+)s/, 1e-5);
    isNear(await textOf(page, "#details h3"), / at ([\d.]+)s/, 1e-5);

    await openTab(page, "anomalies");
    assert.equal(await textOf(page, ".anomaly:visible h3"), await textOf(page, ".cause.current .heading"));
    await page.goBack();
    await page.locator("#timeline").waitFor();
  });
});

test("minimap spans the whole run during an excerpt", async () => {
  const { end } = await load(reportPath("lostUpdates"));
  await withPage(reportPath("lostUpdates"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    await page.click(".cause >> nth=1");
    await settled(page);

    const { x, y, width } = await page.locator(".overview").boundingBox();
    const pointAt = (fraction) => [x + 66 + (width - 80) * fraction, y + 10];
    await page.mouse.move(...pointAt(0.35));
    await page.mouse.down();
    await page.mouse.move(...pointAt(0.4));
    await page.mouse.up();
    const period = await textOf(page, "#diagram .period");
    // Each end snaps to an event, and the early rounds of final reads are 0.5 s apart.
    const [from, to] = period.split(" to ").map(parseFloat);
    assert.ok(Math.abs(from - (0.35 * end) / 1e9) < 0.5 && Math.abs(to - (0.4 * end) / 1e9) < 0.5, period);
    assert.ok(!period.includes("filtered"), period);
  });
});

test("run without messages claims no paths", async () => {
  await withPage(reportPath("noMessages"), {}, async (page) => {
    await ready(page);
    await page.click(".cause.current .jump");
    assert.match(await textOf(page, ".event-details"), /broadcast 4$/);
  });
});

test("one click copies the reproduce command", async () => {
  const { command } = JSON.parse(readFileSync(join(runDirectory("lost"), "results.json"), "utf8")).run;
  await withPage(reportPath("lost"), { permissions: ["clipboard-read", "clipboard-write"] }, async (page) => {
    await ready(page);
    // The confirmation normally lasts 2 s, which a busy machine can miss.
    await page.evaluate(() => void (window.setTimeout = () => 0));
    await page.click("#copy");
    await page.getByText("Copied").waitFor();
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), command);

    await page.evaluate(() => Object.defineProperty(navigator, "clipboard", { value: undefined }));
    await page.click("#copy");
    assert.equal(await page.evaluate(() => getSelection().toString()), command, "without a clipboard, the command is selected");
  });
});

test("run that stopped early says so beside every tab", async () => {
  const args = "-w broadcast --builtin broken-duplicate-reads --sim --time-limit 5 --rate 10 --latency 300 --seed 1";
  await withPage(reportPath(runWith(args.split(" "), { status: 1 })), {}, async (page) => {
    await ready(page);
    await assertInView(page, "aside #stopped");
  });
});

test("run with a flame graph opens on it", async () => {
  const args = "-w broadcast --builtin shared-file --node-count 2 --time-limit 1 --rate 20 --trace flame --seed 1";
  await withPage(reportPath(runWith(args.split(" "))), {}, async (page) => {
    await ready(page);
    assert.ok(await page.locator("#flame img").isVisible());
  });
});

test("timeline of a storm shows the copies", async () => {
  await withPage(reportPath("storm"), {}, async (page) => {
    await ready(page);
    await page.click(".cause.current .jump");
    await page.locator("#diagram .period").getByText(/\d,\d{3}\smessages/).waitFor();
  });
});

test("timeline follows the value that the cause names", async () => {
  const args = "-w broadcast --builtin flood --sim --time-limit 10 --rate 20 --nemesis partition,kill --nemesis-interval 2 --seed 1";
  const path = reportPath(runWith(args.split(" "), { status: 1 }));
  const { causes, anomalies } = (await load(path)).report;
  assert.ok(causes.some((cause) => cause.example !== anomalies[cause.anomalies[0]].value));

  await withPage(path, {}, async (page) => {
    await ready(page);
    await page.click(".cause.current .jump");
    for (const [index, cause] of causes.entries()) {
      await page.click(`.cause > .kind >> nth=${index}`);
      assert.match(await textOf(page, ".path h3"), new RegExp(`value ${cause.example}$`));
    }
  });
});

test("path is opaque in a run that is too busy for arrows", async () => {
  await withPage(reportPath("large"), {}, async (page) => {
    await ready(page);
    await page.evaluate(() => {
      const { stroke } = CanvasRenderingContext2D.prototype;
      window.opacities = new Set();
      // Only the outlines of highlighted arrows are this wide.
      CanvasRenderingContext2D.prototype.stroke = function () {
        if (this.lineWidth > 5) opacities.add(this.globalAlpha);
        stroke.call(this);
      };
    });
    await page.click(".cause.current .jump");
    await page.waitForFunction(() => opacities.size > 0);
    assert.deepEqual(await page.evaluate(() => [...opacities]), [1]);
  });
});

test("chart of clients counts the operations as the summary does", async () => {
  const { report } = await load(reportPath("lost"));
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    assert.match(await textOf(page, "#clients .unit"), new RegExp(`^${report.metrics["ops.count"]} operations, and \\d+ extra`));
  });
});

test("tab of the anomaly shows the example that the cause names", async () => {
  const args = "-w broadcast --builtin flood --sim --nemesis partition,kill --seed 3";
  const path = reportPath(runWith(args.split(" "), { status: 1 }));
  const { causes: [listed, unlisted], anomalies } = (await load(path)).report;
  assert.notEqual(listed.example, anomalies[listed.anomalies[0]].value);
  assert.ok(anomalies.every(({ value }) => value !== unlisted.example));

  await withPage(path, {}, async (page) => {
    await ready(page);
    await openTab(page, "anomalies");
    assert.ok((await textOf(page, ".anomaly:visible")).includes(await textOf(page, ".cause.current .sentence")));

    await page.click(".cause >> nth=1");
    await openTab(page, "anomalies");
    assert.match(await textOf(page, ".anomaly:visible"), new RegExp(`sent value ${unlisted.example} to .*Path of value ${unlisted.example}`));
    await page.click(".anomaly:visible button >> nth=-1");
    await page.locator("#details .details").waitFor();
  });
});

test("missed limit on a baseline opens on the table of changes", async () => {
  const args = "-w broadcast --sim --time-limit 3 --seed 1 --builtin".split(" ");
  const limit = ["--baseline", runWith([...args, "flood"]), "--assert", "net.servers.msgs-per-op <= baseline"];
  await withPage(reportPath(runWith([...args, "flood-retry", ...limit], { status: 1 })), {}, async (page) => {
    await ready(page);
    assert.match(await textOf(page, "#anomalies.current"), /Limit not met: messages per operation/);
    await assertInView(page, "#anomalies tr.failed");
  });
});

test("narrow screen hides no column of a table, and shows the details of an event", async () => {
  await withPage(reportPath("allFaults"), { viewport: { width: 640, height: 800 } }, async (page) => {
    await ready(page);
    await openTab(page, "run");
    await page.click("#faults summary");
    assert.equal(await page.locator("#faults .scroll").evaluate((box) => box.scrollWidth - box.clientWidth), 0);

    await openTab(page, "timeline");
    await page.click(".entry >> nth=0");
    await settled(page);
    await assertInView(page, "#details h3");

    await page.setViewportSize({ width: 400, height: 800 });
    await openTab(page, "operations");
    await page.hover("#operations > table th");
    await page.mouse.wheel(1000, 0);
    await page.waitForFunction(() => document.querySelector("#operations > table").getBoundingClientRect().right <= innerWidth);
  });
});
