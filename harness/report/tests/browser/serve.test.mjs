// Tests `swelkie serve`: the login, the links between its pages, the list of runs and its updates.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { launch, openTab, ready, saveScreenshot, settled, textOf } from "./browser.mjs";
import { runDirectory, runSwelkie, scratch, serve, storeOf, swelkie } from "./runs.mjs";

const SLOW = { timeout: 120000 };
const ECHO = ["test", "-w", "echo", "--builtin", "echo", "--sim", "--time-limit", "1", "--no-report", "-q"];

/** Opens an empty page, which is closed when the test of `context` ends. */
async function newPage(context, options = {}) {
  const page = await (await launch()).newPage(options);
  context.after(() => page.close());
  return page;
}

/** Serves `store`, and returns a page that shows its list. */
async function logIn(context, store, options) {
  const page = await newPage(context, options);
  await page.goto(await serve(context, store));
  return page;
}

/** Returns the cells below a heading of the list of runs. */
async function column(page, heading) {
  const index = (await page.locator("#runs th").allTextContents()).indexOf(heading);
  return (await page.locator(`#runs td:nth-child(${index + 1})`).allTextContents()).map((text) => text.trim());
}

test("server lists a live run and links its report", SLOW, async (context) => {
  const store = scratch();
  const page = await logIn(context, store);
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  page.on("console", (line) => line.type() === "error" && errors.push(line.text()));

  await page.getByText("No runs yet").waitFor();
  spawn(swelkie(), ["test", "-w", "broadcast", "--builtin", "flood", "--time-limit", "8", "--rate", "20", "--seed", "1", "-q", "--store", store], { stdio: "ignore" });
  await page.getByRole("cell", { name: "in progress", exact: true }).waitFor();
  await page.click("td a");
  const live = page.locator("#live", { hasText: "messages" });
  const before = await live.innerText();
  assert.match(before, /^Running: /);
  assert.match(await page.locator("h1 .verdict").innerText(), /Running/);
  await page.setViewportSize({ width: 1280, height: 300 });
  await page.evaluate(() => scrollTo(0, 200));
  await page.waitForFunction((text) => document.getElementById("live").innerText !== text, before);
  await page.locator("h1 .verdict.good").waitFor();
  assert.equal(await page.evaluate(() => scrollY), 0, "a reader who has scrolled sees the verdict");
  await page.getByRole("link", { name: "Report", exact: true }).click();
  await ready(page);
  assert.deepEqual(errors, []);
});

test("links lead from the index through a hunt to its run", SLOW, async (context) => {
  const store = scratch();
  runSwelkie(["hunt", "-w", "broadcast", "--builtin", "flood", "--seed", "1", "--stress-count", "2", "-q", "--store", store], 1);
  const page = await logIn(context, store);
  const mastheadColor = () => page.locator(".masthead").evaluate((masthead) => getComputedStyle(masthead).backgroundColor);
  const indexColor = await mastheadColor();
  assert.notEqual(indexColor, "rgba(0, 0, 0, 0)");

  assert.equal(await page.locator("#runs tbody tr").count(), 1);
  await page.locator("#runs tr", { hasText: "broadcast on flood" }).getByRole("link", { name: "hunt/1-1" }).click();
  await page.locator(".masthead", { hasText: "hunt" }).waitFor();
  assert.match(await page.locator("header dl").innerText(), /workload\s+broadcast\s+program\s+flood/);
  assert.equal(await mastheadColor(), indexColor);
  assert.ok(await page.getByRole("link", { name: "All results" }).isVisible());

  // The browser must send the token's cookie, although the hunt's page is sandboxed.
  await page.locator(".card .action").first().click();
  await ready(page);
  assert.equal(await mastheadColor(), indexColor);
});

test("served report survives reload and Back, and leads to its files and the list", SLOW, async (context) => {
  const page = await logIn(context, storeOf("lost"));
  await page.click("#runs td a");
  await ready(page);
  await openTab(page, "network");
  assert.equal((await page.reload()).status(), 200);
  await ready(page);
  await saveScreenshot(page, "serve-report");

  await page.getByRole("link", { name: "Files" }).click();
  await page.getByRole("link", { name: "history.jsonl" }).waitFor();
  await page.goBack();
  await ready(page);
  assert.ok(await page.locator("#network").isVisible());

  await page.getByRole("link", { name: "All results" }).click();
  await page.getByRole("link", { name: "files" }).click();
  await page.getByRole("link", { name: "history.jsonl" }).waitFor();
});

test("script in a stored report cannot read the store", SLOW, async (context) => {
  const store = scratch();
  const run = join(store, "broadcast/run");
  cpSync(runDirectory("lost"), run, { recursive: true });
  // This page lacks the policy that a real report declares, so only the server's policy applies.
  writeFileSync(join(run, "report.html"), "<!doctype html><title>replaced</title>");
  const page = await logIn(context, store);
  await page.click("#runs td a");
  await page.waitForURL(/report/);

  assert.equal(await page.evaluate(() => origin), "null");
  assert.equal(await page.evaluate(() => fetch("results.json").then(() => "read", () => "refused")), "refused");
});

test("link that is opened before the login leads to its view afterward", SLOW, async (context) => {
  const login = await serve(context, storeOf("lost"));
  const link = new URL(`/broadcast/${basename(runDirectory("lost"))}/report.html#tab=network&anomaly=0`, login).href;
  const page = await newPage(context);
  assert.equal((await page.goto(link)).status(), 403);

  await page.goto(login);
  await ready(page);
  assert.equal(page.url(), link);
  assert.ok(await page.locator("#network").isVisible());

  await page.goto(login);
  assert.equal(await textOf(page, "h1"), "Results", "the link is followed only once");
});

test("list is newest first within a second, sorts, and says when nothing matches", SLOW, async (context) => {
  const store = scratch();
  const seeds = ["9", "100", "10"];
  for (const seed of seeds) {
    // Move the runs into one second, whatever the speed of the machine.
    const own = scratch();
    runSwelkie([...ECHO, "--seed", seed, "--store", own], 0);
    const results = JSON.parse(readFileSync(join(own, "latest/results.json"), "utf8"));
    assert.ok(results.run.started_subsec_ns > 0);
    Object.assign(results.run, { started: "2026-01-01T00:00:00Z", started_subsec_ns: seeds.indexOf(seed) });
    const run = join(store, `echo/2026-01-01T00-00-00-${seed}`);
    cpSync(join(own, "latest"), run, { recursive: true, dereference: true });
    writeFileSync(join(run, "results.json"), JSON.stringify(results));
  }
  const printed = JSON.parse(runSwelkie(["show", "--list", "--json", "--store", store], 0));
  assert.deepEqual(printed.map(({ seed }) => String(seed)), seeds.toReversed());

  const page = await logIn(context, store);
  assert.deepEqual(await column(page, "seed"), seeds.toReversed());
  for (const [heading, order, expected] of [["seed", "ascending", ["9", "10", "100"]], ["seed", "descending", ["100", "10", "9"]], ["start (UTC)", "ascending", seeds]]) {
    await page.getByRole("link", { name: heading }).click();
    await page.locator(`th[aria-sort=${order}]`, { hasText: heading }).waitFor();
    assert.deepEqual(await column(page, "seed"), expected);
  }

  await page.getByRole("link", { name: "INVALID" }).click();
  await page.getByText("No runs match").waitFor();
});

test("rows name their test and the faults that occurred, and a skipped run keeps its verdict", SLOW, async (context) => {
  const directory = scratch();
  const path = (name) => join(directory, name);
  // The first test fails only after the second has run, whose result `--fail-fast` then discards.
  writeFileSync(path("wait"), `#!/bin/sh\nuntil [ -e ${path("done")} ]; do sleep 0.05; done\necho wrong\nexit 1\n`, { mode: 0o755 });
  writeFileSync(path("signal"), `#!/bin/sh\ntouch ${path("done")}\necho wrong\nexit 1\n`, { mode: 0o755 });
  writeFileSync(path("faults.toml"), `
    [[fault]]
    kind = "pause"
    targets = ["n0"]
    at = "100ms"
    for = "100ms"
    [[fault]]
    kind = "kill"
    targets = ["n0"]
    on = { log = "never written" }
    optional = true
    for = "100ms"
  `);
  writeFileSync(path("nightly.toml"), `
    defaults = { workload = "echo", builtin = "echo", sim = true, time-limit = "1s", seeds = 1 }
    [[test]]
    name = "first"
    checker = "./wait"
    faults = "faults.toml"
    [[test]]
    name = "second"
    checker = "./signal"
  `);
  runSwelkie(["suite", path("nightly.toml"), "--fail-fast", "--jobs", "2", "--store", path("store")], 1);

  const page = await logIn(context, path("store"));
  await page.getByRole("link", { name: "INVALID", exact: true }).click();
  await page.locator("nav.filters [aria-current]", { hasText: "INVALID" }).waitFor();
  await page.getByRole("link", { name: "suite: test" }).click();
  await page.locator("th[aria-sort=ascending]").waitFor();
  assert.deepEqual(await column(page, "suite: test"), ["nightly: first", "nightly: second", ""]);
  assert.deepEqual(await column(page, "verdict"), ["✗ Invalid", "✗ Invalid (skipped)", "✗ Failed"]);
  assert.deepEqual(await column(page, "faults"), ["1 pause", "none", ""]);
  await saveScreenshot(page, "serve-list");

  await page.getByRole("link", { name: "files", exact: true }).nth(1).click();
  await page.getByText("Skipped in the overall result: an earlier run failed").waitFor();
  assert.equal(await textOf(page, "h1 .verdict"), "✗ Invalid");

  const printed = JSON.parse(runSwelkie(["show", "--list", "--json", "--store", path("store")], 0));
  assert.deepEqual(printed.map(({ test, verdict, skipped }) => [test, verdict, skipped !== null]).sort(), [["first", "invalid", false], ["second", "invalid", true]]);
});

test("all columns of the list fit in a window of 1300 pixels", SLOW, async (context) => {
  const directory = scratch();
  const [suite, store] = [join(directory, "nightly-regressions.toml"), join(directory, "store")];
  writeFileSync(suite, `
    [[test]]
    name = "gossip-survives-partitions-and-kills"
    workload = "broadcast"
    builtin = "broken-forgets-on-kill"
    sim = true
    run-to-end = true
    nemesis = ["partition", "kill", "pause"]
    nemesis-interval = "1s"
    time-limit = "10s"
    seeds = 1
  `);
  runSwelkie(["suite", suite, "--store", store], 1);
  const run = spawn(swelkie(), ["test", "-w", "echo", "--builtin", "echo", "--time-limit", "100", "-q", "--store", store], { stdio: "ignore" });
  context.after(() => (run.kill(), once(run, "exit")));

  const page = await logIn(context, store, { viewport: { width: 1300, height: 800 } });
  await page.getByRole("cell", { name: "so far" }).waitFor();
  await saveScreenshot(page, "serve-width");
  assert.equal(await page.locator("#runs .scroll").evaluate((table) => table.scrollWidth - table.clientWidth), 0);
});

test("updates of the list keep the reader's place", SLOW, async (context) => {
  const store = scratch();
  runSwelkie([...ECHO, "--test-count", "20", "--keep", "all", "--store", store], 0);
  const page = await logIn(context, store, { viewport: { width: 600, height: 400 } });
  const link = await page.locator("#runs tbody tr").nth(10).getByRole("link", { name: "files" }).elementHandle();
  await link.focus();
  const place = () => link.evaluate((element) => {
    const { x, y } = element.getBoundingClientRect();
    return { hasFocus: element === document.activeElement, isInView: x > 0 && x < innerWidth, y: Math.round(y) };
  });
  const before = await place();
  assert.ok(before.hasFocus && before.isInView);

  const run = spawn(swelkie(), ["test", "-w", "echo", "--builtin", "echo", "--time-limit", "100", "-q", "--store", store], { stdio: "ignore" });
  context.after(() => (run.kill(), once(run, "exit")));
  const elapsed = page.getByRole("cell", { name: "so far" });
  await elapsed.filter({ hasNotText: await elapsed.innerText() }).waitFor();
  const after = await place();
  assert.ok(after.hasFocus && Math.abs(after.y - before.y) < 20, JSON.stringify([before, after]));
  assert.ok(await page.locator("#runs .scroll").evaluate((table) => table.scrollLeft > 0));
});

test("filter finds a failed suite, and a long table keeps its headings and its place", SLOW, async (context) => {
  const store = scratch();
  runSwelkie(["test", "-w", "broadcast", "--builtin", "broken-never-gossip", "--sim", "--time-limit", "2", "--seed", "1", "--stress-count", "30", "--no-report", "--store", store], 1);
  const suite = join(scratch(), "ci.toml");
  writeFileSync(suite, `test = [{ name = "one", workload = "broadcast", builtin = "broken-never-gossip", sim = true, seeds = 2 }]`);
  runSwelkie(["suite", suite, "--store", store], 1);
  const page = await logIn(context, store);
  await page.getByRole("link", { name: "valid", exact: true }).click();
  await page.getByText("No runs match").waitFor();

  await page.getByRole("link", { name: "INVALID", exact: true }).click();
  await page.getByRole("link", { name: "suite/ci-1" }).waitFor();
  const link = page.locator("#runs td a").last();
  await link.scrollIntoViewIfNeeded();
  const bar = await page.locator("nav.bar").boundingBox();
  assert.ok(Math.abs((await page.locator("#runs th").first().boundingBox()).y - bar.y - bar.height) < 1);
  await saveScreenshot(page, "serve-scrolled");

  const place = await link.boundingBox();
  await link.click();
  await page.getByRole("link", { name: "results.json" }).waitFor();
  await page.goBack();
  await settled(page);
  assert.deepEqual(await link.boundingBox(), place);
});

test("open report of a live run gets its verdict, and the list says how to restart the server", SLOW, async (context) => {
  const store = scratch();
  const page = await logIn(context, store);
  // The checker keeps the run in progress until the report is open.
  const checker = join(scratch(), "wait");
  writeFileSync(checker, `#!/bin/sh\nuntil [ -e ${checker}.go ]; do sleep 0.05; done\n`, { mode: 0o755 });
  spawn(swelkie(), ["test", "-w", "echo", "--builtin", "echo", "--time-limit", "1", "--checker", checker, "-q", "--store", store], { stdio: "ignore" });
  await page.click("#runs td a");
  await page.getByRole("link", { name: "Report", exact: true }).click();
  await page.locator("h1 .verdict", { hasText: "Running" }).waitFor();
  writeFileSync(`${checker}.go`, "");
  await page.locator("h1 .verdict.good").waitFor({ timeout: 100000 });

  await page.getByRole("link", { name: "All results" }).click();
  await page.locator("#runs").waitFor();
  await page.context().setOffline(true);
  await page.getByText("Run “swelkie serve” again").waitFor();
});
