// Tests the page of an experiment.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { saveScreenshot, withPage } from "./browser.mjs";
import { runSwelkie, scratch } from "./runs.mjs";

test("chart marks the percentage that the experiment asks about", async () => {
  const store = scratch();
  writeFileSync(join(store, "coin.toml"), `
    title = "Does a 63% coin reach 99% of the nodes?"
    trials = 20
    [[cells]]
    strategy = "sample:probability={p}"
    nodes = 9
    vary = { p = ["3%", "63%", "100%"] }
  `);
  runSwelkie(["lab", "run", join(store, "coin.toml"), "--out", store], 0);
  await withPage(join(store, "coin/report.html"), {}, async (page) => {
    const chart = page.locator("figure svg").first();
    const centerOf = async (text) => {
      const { x, width } = await chart.getByText(text, { exact: true }).last().boundingBox();
      return x + width / 2;
    };
    const [sixty, eighty] = [await centerOf("60"), await centerOf("80")];
    assert.ok(Math.abs((await centerOf("63%")) - (sixty + (3 / 20) * (eighty - sixty))) < 2);
    assert.equal(await chart.getByText(/^\s*\d+%\s*$/).count(), 1);
    await saveScreenshot(page, "lab-mark");
  });
});
