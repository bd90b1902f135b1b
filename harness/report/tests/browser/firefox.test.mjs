// Tests a served report in Firefox, whose cookies, sandboxes and canvases differ from Chromium's.
//
// The browser is $FIREFOX if set, and otherwise the system's. Puppeteer drives it, because
// Playwright needs a build of its own.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import puppeteer from "puppeteer-core";
import { saveScreenshot } from "./browser.mjs";
import { serve, storeOf } from "./runs.mjs";

const ESR = "/usr/bin/firefox-esr";
const FIREFOX = process.env.FIREFOX ?? (existsSync(ESR) ? ESR : "/usr/bin/firefox");

test("Firefox logs in, shows the timeline and reloads it", { timeout: 300000 }, async (context) => {
  const url = await serve(context, storeOf("lost"));
  // Firefox starts slowly on a busy machine, so only the test as a whole has a time limit.
  const browser = await puppeteer.launch({ browser: "firefox", executablePath: FIREFOX, timeout: 0, defaultViewport: { width: 1280, height: 900 } });
  context.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(0);
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  page.on("console", (line) => line.type() === "error" && errors.push(line.text()));

  const follow = (selector) => Promise.all([page.waitForNavigation(), page.click(selector)]);
  const heading = () => page.$eval("h1", (h1) => h1.textContent);
  const timeline = () => page.waitForFunction(() => location.hash && document.querySelector(".period")?.textContent.endsWith("following value 4"));

  await page.goto(url);
  await follow("#runs td a");
  assert.match(await heading(), /Invalid/);
  await page.waitForSelector("body[data-ready]");
  await page.click(".cause.current .jump");
  await timeline();

  await page.reload();
  assert.match(await heading(), /Invalid/);
  await timeline();
  const colors = await page.$eval("#diagram .timeline canvas", (canvas) => {
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    return new Set(new Uint32Array(data.buffer)).size;
  });
  assert.ok(colors > 1, "the diagram is blank");
  await saveScreenshot(page, "firefox");

  await follow("#store a");
  assert.equal(await heading(), "Results");
  assert.deepEqual(errors, []);
});
