// Tests the layout of the page of `swelkie compare`, with four contenders of which one is far worse.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { saveScreenshot, withPage } from "./browser.mjs";
import { runSwelkie, scratch } from "./runs.mjs";

const CONTENDERS = ["flood", "hub", "sample:back=no,probability=0.293", "sample:back=no,probability=0.95"];

test("page of a comparison shows all columns, and gives each contender one color", async () => {
  const store = scratch();
  const builtins = CONTENDERS.flatMap((name) => ["--builtin", name]);
  runSwelkie(["compare", ...builtins, "--time-limit", "2", "--seed", "1", "--store", store, "--keep", "none"], 1);

  await withPage(join(store, "suite/compare-1/report.html"), {}, async (page) => {
    await saveScreenshot(page, "compare");
    assert.equal(await page.locator("h1 .verdict").count(), 0);

    const overflow = await page.locator("#contenders .scroll").evaluate((box) => box.scrollWidth - box.clientWidth);
    assert.equal(overflow, 0);

    // No value of the worst contender arrives, so only the first chart has it.
    const [first, second] = await page
      .locator("figure")
      .evaluateAll((figures) => figures.map((figure) => Array.from(figure.querySelectorAll("li[style]"), (item) => `${item.textContent} ${item.getAttribute("style")}`)));
    assert.deepEqual([first.length, second.length], [4, 3]);
    for (const entry of second) assert.ok(first.includes(entry), entry);
  });
});
