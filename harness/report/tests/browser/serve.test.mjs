// Tests the live updates of `swelkie serve`, and the links between its pages.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { launch, ready } from "./browser.mjs";
import { runSwelkie, scratch, swelkie } from "./runs.mjs";

test("server lists a live run and links its report", { timeout: 120000 }, async () => {
  const directory = scratch();
  const start = (...args) => spawn(swelkie(), args, { cwd: directory, stdio: ["ignore", "pipe", "ignore"] });
  const server = start("serve", "--port", "0");
  const page = await (await launch()).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  page.on("console", (line) => line.type() === "error" && errors.push(line.text()));
  try {
    const url = await new Promise((resolve) => server.stdout.once("data", (text) => resolve(String(text).trim())));
    await page.goto(url);
    await page.getByText("No runs yet").waitFor();
    start("test", "-w", "broadcast", "--builtin", "flood", "--time-limit", "8", "--rate", "20", "--seed", "1", "-q");
    await page.getByRole("cell", { name: "in progress", exact: true }).waitFor();
    await page.locator("td a").click();
    const live = page.locator("#live", { hasText: "messages" });
    const before = await live.innerText();
    await page.waitForFunction((text) => document.getElementById("live").innerText !== text, before);
    await page.locator("h1 .verdict.good").waitFor();
    await page.getByRole("link", { name: "Report", exact: true }).click();
    await ready(page);
    assert.deepEqual(errors, []);
  } finally {
    await page.close();
    server.kill();
  }
});

test("links lead from the index through a hunt to its run", { timeout: 120000 }, async () => {
  const store = scratch();
  runSwelkie(["hunt", "-w", "broadcast", "--builtin", "flood", "--seed", "1", "--stress-count", "2", "-q", "--store", store], 1);
  const server = spawn(swelkie(), ["serve", "--port", "0", "--store", store], { stdio: ["ignore", "pipe", "ignore"] });
  const page = await (await launch()).newPage();
  const mastheadColor = () => page.locator(".masthead").evaluate((masthead) => getComputedStyle(masthead).backgroundColor);
  try {
    const url = await new Promise((resolve) => server.stdout.once("data", (text) => resolve(String(text).trim())));
    await page.goto(url);
    const indexColor = await mastheadColor();
    assert.notEqual(indexColor, "rgba(0, 0, 0, 0)");

    await page.locator("#pages").getByRole("link", { name: "broadcast on flood" }).click();
    await page.locator(".masthead", { hasText: "hunt" }).waitFor();
    assert.match(await page.locator("header dl").innerText(), /workload\s+broadcast\s+program\s+flood/);
    assert.equal(await mastheadColor(), indexColor);

    // The browser must send the token's cookie, although the hunt's page is sandboxed.
    await page.locator(".card .action").first().click();
    await ready(page);
    assert.equal(await mastheadColor(), indexColor);
  } finally {
    await page.close();
    server.kill();
  }
});
