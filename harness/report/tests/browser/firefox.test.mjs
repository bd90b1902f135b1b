// Tests a served report in Firefox, whose cookies, sandboxes and canvases differ from Chromium's.

import assert from "node:assert/strict";
import { test } from "node:test";
import { newFirefoxPage, saveScreenshot } from "./browser.mjs";
import { serve, storeOf } from "./runs.mjs";

test("Firefox logs in, shows the timeline and reloads it", { timeout: 300000 }, async (context) => {
  const url = await serve(context, storeOf("lost"));
  const page = await newFirefoxPage(context);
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
