// Regenerates the pictures in harness/guide from real runs. It needs Chromium and pngquant.
// Run `npm ci` in this directory once, and then:
//
//     SWELKIE=path/to/swelkie node pictures.mjs
//
// Look at the pictures afterwards, and check that their captions in the guide still describe them.

import { execFileSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { launch, ready, settled, withPage } from "./browser.mjs";
import { reportPath, runSwelkie, runWith, scratch } from "./runs.mjs";

// The runs start in temporary directories, where a relative path would not be found.
if (process.env.SWELKIE) process.env.SWELKIE = resolve(process.env.SWELKIE);

const GUIDE = fileURLToPath(new URL("../../../guide", import.meta.url));

/** The space around a cropped element, in CSS pixels. */
const MARGIN = 6;

/** The schedule of the recipe in recipes.md that cuts off a leader. */
const ISOLATE_LEADER = `
[[fault]]
name = "isolate"
kind = "partition"
targets = "busiest"
at = "3s"
for = "4s"
`;

const words = (command) => command.split(" ");

/** Returns the rectangle that contains all elements of `locator`, with a margin. */
async function around(locator) {
  await locator.first().waitFor();
  const boxes = await locator.evaluateAll((all) => all.map((element) => element.getBoundingClientRect().toJSON()));
  const x = Math.min(...boxes.map((box) => box.left)) - MARGIN;
  const y = Math.min(...boxes.map((box) => box.top)) - MARGIN;
  const width = Math.max(...boxes.map((box) => box.right)) + MARGIN - x;
  const height = Math.max(...boxes.map((box) => box.bottom)) + MARGIN - y;
  return { x, y, width, height };
}

/** Opens `report` in a window of the size `viewport`, and saves the rectangle that `crop` returns. */
async function savePicture(name, report, viewport, crop) {
  await withPage(report, { viewport, deviceScaleFactor: 1.5 }, async (page) => {
    const path = join(GUIDE, name);
    const screenshot = await page.screenshot({ clip: await crop(page), fullPage: true });
    // With a palette of 256 colors, the file is about a third of the size.
    writeFileSync(path, execFileSync("pngquant", ["--nofs", "--strip", "-"], { input: screenshot }));
    console.log(`wrote ${path}`);
  });
}

async function drawReport() {
  // This is the first run in results.md, with a latency that makes the arrows slant.
  const args = words("-w broadcast --builtin flood --sim --time-limit 20 --nemesis partition --latency 100 --seed 1");
  const viewport = { width: 1100, height: 660 };
  await savePicture("report.png", reportPath(runWith(args, { status: 1 })), viewport, async (page) => {
    await ready(page);
    await page.click(".cause.current .jump");
    await settled(page);
    const list = await page.locator(".event-list").boundingBox();
    return { x: 0, y: 0, width: viewport.width, height: list.y };
  });
}

async function drawCounterexample() {
  const schedule = join(scratch(), "isolate_leader.toml");
  writeFileSync(schedule, ISOLATE_LEADER);
  const args = words("-w lin-kv --builtin broken-raft-stale-reads --sim --time-limit 8 --rate 50 --seed 3");
  const report = reportPath(runWith([...args, "--faults", schedule], { status: 1 }));
  await savePicture("counterexample.png", report, { width: 1160, height: 900 }, async (page) => {
    await ready(page);
    await settled(page);
    // The margin would cut through the link below the drawing.
    const figure = page.locator(".anomaly.current .counterexample");
    await figure.locator("details").evaluateAll((all) => all.forEach((element) => element.remove()));
    return around(figure);
  });
}

async function drawThreshold() {
  const out = scratch();
  runSwelkie([...words("lab threshold --builtin sample --vary fanout --node-count 10 --target 99%"), "--out", out], 0);
  const report = join(out, readdirSync(out)[0], "report.html");
  await savePicture("threshold.png", report, { width: 640, height: 900 }, (page) => around(page.locator(".figures figure").first()));
}

async function drawSparse() {
  const out = scratch();
  runSwelkie([...words("lab run sparse"), "--out", out], 0);
  await savePicture("sparse.png", join(out, "sparse/report.html"), { width: 700, height: 900 }, (page) => around(page.locator(".figures figure").first()));
}

async function drawComparison() {
  const store = scratch();
  runSwelkie([...words("compare --builtin hub --builtin flood --builtin scuttlebutt --seed 1"), "--store", store], 0);
  const report = join(store, "suite/compare-1/report.html");
  await savePicture("comparison.png", report, { width: 1200, height: 900 }, (page) => around(page.locator("#charts figure")));
}

try {
  await drawReport();
  await drawCounterexample();
  await drawThreshold();
  await drawSparse();
  await drawComparison();
} finally {
  await (await launch()).close();
}
