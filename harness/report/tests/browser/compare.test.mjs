// Tests the layout of the pages of `swelkie compare` and `swelkie suite`.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { saveScreenshot, withPage } from "./browser.mjs";
import { runSwelkie, scratch } from "./runs.mjs";

// One of these is far worse than the others.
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
      .evaluateAll((figures) => figures.map((figure) => Array.from(figure.querySelectorAll(".symbol")).filter((dot) => dot.textContent === "●").map((dot) => `${dot.nextSibling.textContent} ${dot.getAttribute("fill")}`)));
    assert.deepEqual([first.length, second.length], [4, 3]);
    assert.match(await page.locator("figure").last().textContent(), /not shown:.*0\.293/);
    for (const entry of second) assert.ok(first.includes(entry), entry);
  });
});

test("number in a narrow table stays on one line", async () => {
  const store = scratch();
  runSwelkie(["compare", "--builtin", "hub", "--node-count", "3", "--rate", "1000", "--time-limit", "2", "--seed", "1", "--store", store, "--keep", "none"], 0);

  await withPage(join(store, "suite/compare-1/report.html"), {}, async (page) => {
    await page.setViewportSize({ width: 400, height: 800 });
    const cell = page.locator("td.number", { hasText: /^\d,\d{3}/ }).first();
    const tops = await cell.evaluate((td) =>
      Array.from(td.childNodes)
        .filter((node) => node.nodeType === Node.TEXT_NODE && node.data.trim())
        .map((node) => {
          const range = new Range();
          range.selectNode(node);
          return range.getBoundingClientRect().top;
        }),
    );
    assert.equal(new Set(tops).size, 1);
  });
});

test("chart of 30 contenders has a tooltip on every point, and no labels that overlap", async () => {
  const store = scratch();
  const builtins = [];
  for (const interval of [30, 50, 100, 200, 400]) {
    for (const flow of ["push", "pull", "push-pull"]) {
      for (const peer of ["random", "round-robin"]) builtins.push("--builtin", `full-set:interval=${interval}ms,flow=${flow},peer=${peer}`);
    }
  }
  const options = ["--node-count", "9", "--time-limit", "2", "--rate", "20", "--seed", "1", "--store", store, "--keep", "none"];
  runSwelkie(["compare", ...builtins, ...options], 0);

  await withPage(join(store, "suite/compare-1/report.html"), {}, async (page) => {
    await saveScreenshot(page, "sweep");
    const chart = page.locator("figure svg").last();
    await chart.scrollIntoViewIfNeeded();

    // The browser shows the tooltip of the topmost element under the pointer.
    const tooltips = await chart.locator('circle[r="3"]:not([fill="none"])').evaluateAll((dots) =>
      dots.map((dot) => {
        const { x, y, width, height } = dot.getBoundingClientRect();
        return document.elementFromPoint(x + width / 2, y + height / 2).querySelector(":scope > title").textContent;
      }),
    );
    const names = tooltips.flatMap((text) => text.split("\n")).map((line) => line.split(": ")[0]);
    assert.deepEqual([tooltips.length, new Set(names).size], [30, 30]);

    const labels = await chart.locator("[role=img] text", { hasText: "flow=" }).evaluateAll((texts) => texts.map((text) => text.getBoundingClientRect().toJSON()));
    assert.ok(labels.length > 0);
    for (const [index, a] of labels.entries()) {
      for (const b of labels.slice(index + 1)) {
        const isSameLine = Math.abs(a.top - b.top) < a.height / 2;
        assert.ok(!isSameLine || a.right <= b.left || b.right <= a.left, JSON.stringify([a, b]));
      }
    }
  });
});

test("page of a suite shows its whole table, in which a failed test stands out", async () => {
  const store = scratch();
  // Each test that passes has two rows. The table is longer than a small box, but fits on the screen.
  const nodes = [...Array(10).fill("flood"), "broken-never-gossip"];
  const tests = nodes.map((node, index) => `[[test]]\nname = "test ${index}"\nbuiltin = "${node}"\n`);
  const file = join(store, "long.toml");
  writeFileSync(file, `[defaults]\nworkload = "broadcast"\nsim = true\ntime-limit = "2s"\n${tests.join("")}`);
  runSwelkie(["suite", file, "--seed", "1", "--store", store, "--keep", "none"], 1);

  await withPage(join(store, "suite/long-1/report.html"), {}, async (page) => {
    await saveScreenshot(page, "suite");
    const hidden = await page.locator("#tests .scroll").evaluate((box) => box.scrollHeight - box.clientHeight);
    assert.equal(hidden, 0);

    const color = (name) => page.locator("#tests td", { hasText: name }).evaluate((cell) => getComputedStyle(cell).color);
    assert.equal(await color("test 9"), await color("test 0"));
    assert.notEqual(await color("test 10"), await color("test 0"));
  });
});
