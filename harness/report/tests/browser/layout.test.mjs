// Tests that each kind of page stays legible and usable when its table is long, in Chromium and Firefox.

import assert from "node:assert/strict";
import { globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { launch, newFirefoxPage, ready, saveScreenshot, settled } from "./browser.mjs";
import { reportPath, runSwelkie, runWith, scratch, serve } from "./runs.mjs";

const WIDTHS = [640, 900, 1280];
const HEIGHT = 900;
const MIN_ROWS = 30;

/** Writes a suite with one test for each of the built-in `nodes`, and returns its path. */
function writeSuite(name, nodes) {
  const file = join(scratch(), `${name}.toml`);
  const tests = nodes.map((node, index) => `[[test]]\nname = "gossip-reaches-everyone-${index}"\nbuiltin = "${node}"\n`);
  writeFileSync(file, `defaults = { workload = "broadcast", sim = true, node-count = 3, time-limit = "1s", rate = 20, latency = "10ms" }\n${tests.join("")}`);
  return file;
}

function createSweep(store) {
  const settings = ["--vary", "probability=0.1,0.3,0.5,0.7,0.9,1", "--latency", "1ms,2ms,5ms,10ms,20ms"];
  runSwelkie(["compare", "--builtin", "sample:back=no", ...settings, "--node-count", "3", "--time-limit", "1", "--rate", "10", "--seed", "1", "--store", store], 0);
  return join(store, "suite/compare-1/report.html");
}

function createSuite(store) {
  const nodes = Array.from({ length: MIN_ROWS }, (_, index) => (index % 10 === 9 ? "broken-never-gossip" : "flood"));
  runSwelkie(["suite", writeSuite("nightly", nodes), "--seed", "1", "--keep", "all", "--store", store], 1);
  return join(store, "suite/nightly-1/report.html");
}

function createSuiteWithBaseline(store) {
  const baseline = join(scratch(), "baseline.json");
  const suite = writeSuite("cost", Array(6).fill("flood"));
  runSwelkie(["suite", suite, "--seed", "1", "--save-baseline", baseline, "--keep", "none", "--store", scratch()], 0);

  const limit = ["--baseline", baseline, "--assert", "net.servers.msgs-per-op <= baseline"];
  runSwelkie(["suite", suite, "--builtin", "flood-retry", ...limit, "--store", store], 1);
  return join(store, "suite/cost-1/report.html");
}

function createHunt(store) {
  // Each history gets an anomaly of its own. Its name has letters, because numbers do not count.
  const checker = join(scratch(), "checker");
  writeFileSync(checker, `#!/bin/sh\necho broken $(cksum < "$1/history.jsonl" | tr 0-9 a-j)\nexit 1\n`, { mode: 0o755 });

  // Runs this small leave almost nothing to shrink.
  const load = ["--node-count", "1", "--concurrency", "1", "--time-limit", "0.1", "--rate", "10", "--latency", "0", "--nemesis", "loss"];
  runSwelkie(["hunt", "-w", "echo", "--builtin", "echo", "--checker", checker, ...load, "--stress-count", "35", "--budget", "1h", "--seed", "1", "--store", store], 1);
  return join(store, "hunt/1-1/hunt.html");
}

function createExperiment(store) {
  const file = join(scratch(), "coins.toml");
  const probabilities = Array.from({ length: MIN_ROWS }, (_, index) => `${3 * (index + 1)}%`);
  writeFileSync(file, `
    title = "Does every coin reach all nodes?"
    trials = 20
    [[cells]]
    strategy = "sample:probability={p}"
    nodes = 5
    vary = { p = ${JSON.stringify(probabilities)} }
    expect = { reached-all = "1.0" }
  `);
  runSwelkie(["lab", "run", file, "--out", join(store, "lab")], 1);
  return join(store, "lab/coins/report.html");
}

function createThresholds() {
  const out = scratch();
  // No fanout is enough at the highest loss.
  const conditions = ["--node-count", "3,4,5,6,7", "--loss", "0%,10%,90%", "--target", "50%,80%"];
  runSwelkie(["lab", "threshold", "--builtin", "sample", "--vary", "fanout", ...conditions, "--trials", "100", "--out", out], 0);
  return globSync(join(out, "*/report.html"))[0];
}

function createRunReport() {
  const args = "-w broadcast --builtin flood --sim --node-count 3 --time-limit 8 --nemesis partition,loss,pause --nemesis-interval 0.1 --seed 1";
  return reportPath(runWith(args.split(" "), { status: 1 }));
}

/** Returns a description of each fault in the layout. This function runs in the browser. */
function findLayoutFaults() {
  const faults = [];
  const root = document.documentElement;
  if (root.scrollWidth > root.clientWidth) faults.push(`the page is ${root.scrollWidth} px wide`);

  const intersect = (a, b) => ({
    left: Math.max(a.left, b.left),
    right: Math.min(a.right, b.right),
    top: Math.max(a.top, b.top),
    bottom: Math.min(a.bottom, b.bottom),
  });
  const hasArea = ({ left, right, top, bottom }) => right - left > 1 && bottom - top > 1;

  // Collect the part of each line of text that no ancestor clips.
  const lines = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode;
    if (!node.data.trim() || !node.parentElement.checkVisibility()) continue;

    const range = new Range();
    range.selectNode(node);
    // Trim the space above and below the letters, which adjacent labels of a chart may share.
    let boxes = Array.from(range.getClientRects(), ({ x, y, width, height }) => new DOMRect(x, y + 0.2 * height, width, 0.6 * height));
    for (let ancestor = node.parentElement; ancestor; ancestor = ancestor.parentElement) {
      if (getComputedStyle(ancestor).overflow !== "visible") boxes = boxes.map((box) => intersect(box, ancestor.getBoundingClientRect()));
    }
    for (const box of boxes.filter(hasArea)) lines.push({ node, box });
  }

  lines.sort((a, b) => a.box.top - b.box.top);
  for (const [index, { node, box }] of lines.entries()) {
    for (const other of lines.values().drop(index + 1)) {
      if (other.box.top >= box.bottom) break;
      if (other.node !== node && hasArea(intersect(box, other.box))) faults.push(`"${node.data.trim()}" overlaps "${other.node.data.trim()}"`);
    }
  }

  // The link that skips the header is off the screen until it has the focus.
  for (const link of document.querySelectorAll("a[href]:not(.skip)")) {
    if (!link.checkVisibility()) continue;

    link.scrollIntoView({ block: "center", inline: "center" });
    // The center of a link that wraps can lie between its lines, so use its first line.
    const [{ x, y, width, height }] = link.getClientRects();
    if (!link.contains(document.elementFromPoint(x + width / 2, y + height / 2))) faults.push(`the link "${link.textContent}" is covered`);
  }
  return faults;
}

/** Expands everything on the page, and asserts that its layout has no faults. */
async function assertLayout(page, name) {
  await page.evaluate(() => document.querySelectorAll("details").forEach((details) => (details.open = true)));
  await settled(page);
  // Headings that stick cover the rows that have scrolled below them, so start at the top.
  await page.evaluate(() => document.querySelectorAll("*").forEach((element) => element.scrollTo(0, 0)));
  await saveScreenshot(page, `layout-${name}`);

  const faults = await page.evaluate(findLayoutFaults);
  assert.deepEqual(faults.slice(0, 5), [], `${name} has ${faults.length} faults`);
}

test("pages with long tables have no overlaps, covered links or sideways scrolling", { timeout: 900000 }, async (context) => {
  const store = scratch();
  const fileUrl = (path) => pathToFileURL(path).href;
  // Without a page, each run has its own row in the list.
  runSwelkie(["test", "-w", "broadcast", "--builtin", "broken-never-gossip", "--sim", "--time-limit", "2", "--seed", "1", "--stress-count", "30", "--no-report", "--store", store], 1);
  const urls = {
    sweep: fileUrl(createSweep(store)),
    suite: fileUrl(createSuite(store)),
    baseline: fileUrl(createSuiteWithBaseline(store)),
    hunt: fileUrl(createHunt(store)),
    experiment: fileUrl(createExperiment(store)),
    thresholds: fileUrl(createThresholds()),
    run: fileUrl(createRunReport()),
    list: await serve(context, store),
  };

  const chromium = await (await launch()).newPage();
  chromium.setDefaultTimeout(0);
  const firefox = await newFirefoxPage(context);
  const browsers = [
    { browser: "Chromium", page: chromium, resize: (size) => chromium.setViewportSize(size) },
    { browser: "Firefox", page: firefox, resize: (size) => firefox.setViewport(size) },
  ];

  for (const { browser, page, resize } of browsers) {
    for (const [kind, url] of Object.entries(urls)) {
      await context.test(`${kind} in ${browser}`, async () => {
        await page.goto(url);
        if (kind === "run") await ready(page);
        const rows = await page.$$eval("table", (tables) => Math.max(...tables.map((table) => table.querySelectorAll("tr:has(td)").length)));
        assert.ok(rows >= MIN_ROWS, `the longest table has ${rows} rows`);

        const tabs = await page.$$("nav.tabs a");
        for (const width of WIDTHS) {
          await resize({ width, height: HEIGHT });
          const name = `${kind}-${browser}-${width}`;
          if (tabs.length === 0) await assertLayout(page, name);
          for (const [index, tab] of tabs.entries()) {
            await tab.evaluate((link) => link.click());
            await assertLayout(page, `${name}-tab-${index}`);
          }
        }
      });
    }
  }
});
