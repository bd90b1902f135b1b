// Tests that the address holds the whole view of a report, and what the back button returns to.

import assert from "node:assert/strict";
import { test } from "node:test";
import { filterField, openTab, ready, search, settled, showWholeRun, textOf, withPage } from "./browser.mjs";
import { load, reportPath } from "./runs.mjs";

async function reload(page) {
  await settled(page);
  await page.reload();
  await ready(page);
}

test("reload keeps the search and the filters", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await showWholeRun(page);
    await filterField(page, "node").selectOption({ label: "n1" });
    await filterField(page, "type").selectOption({ label: "broadcast" });
    const found = await search(page, "n2 message=4");
    assert.match(found, /^1 message and 0 other events/);
    const entries = await textOf(page, ".event-list");

    await reload(page);
    await page.locator(".announcement", { hasText: found }).waitFor();
    await page.locator(".entry .body").first().waitFor();
    assert.equal(await textOf(page, ".event-list"), entries);
    assert.equal(await page.inputValue("input[type=search]"), "n2 message=4");
    assert.deepEqual(await page.locator(".filter option:checked").allTextContents(), ["n1", "broadcast"]);

    const awkward = "a&b=c #d+ 100% Я";
    await search(page, awkward);
    await reload(page);
    assert.equal(await page.inputValue("input[type=search]"), awkward);
  });
});

test("reload keeps the window and the controls of the charts", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await openTab(page, "network");
    await page.locator("#rates .timeline").first().press("+");
    await page.locator("#links select").selectOption({ label: "bytes" });
    await page.getByLabel("include clients").check();
    const note = await textOf(page, "#links .note");
    assert.match(note, /^[1-9].*highest: .*B$/);

    await reload(page);
    assert.equal(await textOf(page, "#links .note"), note);
    assert.ok(await page.getByLabel("include clients").isChecked());
  });
});

test("back returns to the previous value, and arrow keys add no entries", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    for (const value of ["7", "9"]) {
      await page.getByLabel("follow value").fill(value);
      await page.keyboard.press("Enter");
      await settled(page);
    }

    const entries = await page.evaluate(() => history.length);
    for (const [selector, keys] of [[".event-list", ["ArrowDown", "ArrowDown", "ArrowDown"]], ["#diagram .timeline", ["ArrowDown", "ArrowRight", "ArrowRight"]]]) {
      for (const key of keys) {
        await page.press(selector, key);
        await settled(page);
      }
    }
    assert.match(page.url(), /&row=\d+/);
    assert.equal(await page.evaluate(() => history.length), entries);

    await page.goBack();
    assert.equal(await textOf(page, ".path h3"), "Path of value 7");
    assert.equal(await page.getByLabel("follow value").inputValue(), "7");
  });
});

test("back returns from the whole run to the filtered view", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await showWholeRun(page);
    await filterField(page, "node").selectOption({ label: "n1" });
    await filterField(page, "type").selectOption({ label: "broadcast" });
    await search(page, "message=4");
    await showWholeRun(page);

    await page.goBack();
    await settled(page);
    assert.equal(await page.inputValue("input[type=search]"), "message=4");
    assert.deepEqual(await page.locator(".filter option:checked").allTextContents(), ["n1", "broadcast"]);
  });
});

for (const [tab, axis] of [["timeline", "time"], ["timeline", "order"], ["network", "time"]]) {
  test(`back returns from the whole run to a zoom (${tab}, ${axis})`, async () => {
    await withPage(reportPath("lost"), {}, async (page) => {
      await ready(page);
      await showWholeRun(page);
      await page.getByLabel(/^axis/).selectOption(axis);
      await openTab(page, tab);
      for (const key of ["+", "+", "ArrowRight"]) {
        await page.locator(`#${tab} .timeline`).first().press(key);
        await settled(page);
      }
      const zoomed = page.url();
      await page.click("#whole-run");
      await settled(page);
      assert.notEqual(page.url(), zoomed);

      await page.goBack();
      await settled(page);
      assert.equal(page.url(), zoomed);
    });
  });
}

test("back returns to the opening view, although that was zoomed already", async () => {
  await withPage(reportPath("staleRead"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    await settled(page);
    // Open the timeline directly, as a link does.
    const opening = page.url();
    await page.goto("about:blank");
    await page.goto(opening);
    await ready(page);

    await page.locator("#timeline .timeline").first().press("+");
    await settled(page);
    assert.notEqual(page.url(), opening);
    await page.goBack();
    await settled(page);
    assert.equal(page.url(), opening);
  });
});

test("search says that a filter may hide matches", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await showWholeRun(page);
    await filterField(page, "node").selectOption({ label: "n1" });
    assert.match(await search(page, "message=4"), /and pass the filters/);
  });
});

test("following a lost value highlights no other cause", async () => {
  await withPage(reportPath("twoCauses"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    const run = await load(reportPath("twoCauses"));
    assert.ok(run.report.causes.length > 1);
    const listed = new Set([...run.report.anomalies.keys()].map((index) => run.anomalyValue(index)).concat(run.examples.map(({ value }) => value)));
    const other = [...Array(run.propagation.values.count).keys()].find((value) => !listed.has(value));

    await page.getByLabel("follow value").fill(run.propagation.values.label(other));
    await page.keyboard.press("Enter");
    await settled(page);
    assert.equal(await page.locator(".cause.current").count(), 0);
  });
});
