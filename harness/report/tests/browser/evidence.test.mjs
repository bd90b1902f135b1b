// Tests that the timeline shows the evidence that it was opened for, and that its filters find it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { filterField, openTab, ready, saveScreenshot, search, settled, showWholeRun, textOf, withPage, withPlainSpaces } from "./browser.mjs";
import { load, reportPath } from "./runs.mjs";

/** Calls `action` with the page of a fixture run, once it has loaded. */
function withReport(kind, action, options = {}) {
  return withPage(reportPath(kind), options, async (page) => {
    await ready(page);
    await action(page);
  });
}

/** Returns the texts that the diagram draws on its canvas. */
async function drawnTexts(page) {
  await page.evaluate(() => {
    const { fillText } = CanvasRenderingContext2D.prototype;
    window.texts = new Map();
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      if (this.canvas.closest("#diagram .timeline")) texts.set(`${x} ${y}`, text);
      fillText.call(this, text, x, y);
    };
  });
  // A change of the theme redraws the diagram without moving anything.
  await page.emulateMedia({ colorScheme: "dark" });
  await page.waitForFunction(() => texts.size > 0);
  return (await page.evaluate(() => [...texts.values()])).map(withPlainSpaces);
}

const listedCount = async (page) => Number(await page.locator(".entry").first().getAttribute("aria-setsize"));

for (const kind of ["killedLater", "killed", "lost", "logged", "kafka"]) {
  test(`timeline holds every time that an explanation names (${kind})`, async () => {
    const { causes, anomalies } = (await load(reportPath(kind))).report;
    await withReport(kind, async (page) => {
      await openTab(page, "timeline");
      for (const [index, cause] of causes.entries()) {
        await page.click(`.cause > .kind >> nth=${index}`);
        const [from, to] = (await textOf(page, "#diagram .period")).split(" to ").map(parseFloat);
        const explanation = cause.text ?? anomalies[cause.anomalies[0]].text;
        const times = Array.from(explanation.matchAll(/at (\d+\.\d{3}) s/g), ([, seconds]) => Number(seconds));
        assert.ok(times.length > 0 && times.every((time) => time > from - 0.001 && time < to + 0.001), `${from} to ${to}: ${explanation}`);
      }
    });
  });
}

test("path and a much later kill are legible together, also after a reload", async () => {
  await withReport("killedLater", async (page) => {
    await page.click(".cause.current .jump");
    const period = await textOf(page, "#diagram .period");
    assert.match(period, /\(\d\d events\)/);
    await page.reload();
    await ready(page);
    assert.equal(await textOf(page, "#diagram .period"), period);

    const texts = await drawnTexts(page);
    for (const text of ["5", "down", "restart"]) assert.ok(texts.includes(text), `${text} in ${texts}`);
    const ticks = texts.filter((text) => /^[\d.]+ s$/.test(text));
    assert.ok(ticks.length > 2 && new Set(ticks).size === ticks.length, `${ticks}`);
    await saveScreenshot(page, "evidence-kill");
  });
});

for (const kind of ["lost", "kafka"]) {
  test(`earlier filter does not hide the evidence (${kind})`, async () => {
    await withReport(kind, async (page) => {
      await openTab(page, "timeline");
      const evidence = await listedCount(page);
      for (const hide of [() => filterField(page, "node").selectOption({ label: "n0" }), () => filterField(page, "type").selectOption({ label: "init" }), () => search(page, "init")]) {
        await hide();
        await openTab(page, "run");
        await page.click(".cause.current .jump");
        await settled(page);
        assert.equal(await listedCount(page), evidence);
        assert.deepEqual(await page.locator(".filter option:checked").allTextContents(), ["all", "all"]);
        assert.equal(await page.inputValue("input[type=search]"), "");
      }
    });
  });
}

test("counts follow the filters", async () => {
  await withReport("logged", async (page) => {
    await showWholeRun(page);
    await filterField(page, "node").selectOption({ label: "n1" });
    assert.match(await textOf(page, "#diagram .period"), new RegExp(`\\(${await listedCount(page)} events\\)`));
    assert.match(await search(page, "learned 4 "), /^0 messages and 1 other event /);
  });
});

test("operations that contradict each other are shown together, and found by number", async () => {
  const { causes, anomalies } = (await load(reportPath("kafka"))).report;
  const names = anomalies[causes[0].anomalies[0]].operations.map((operation) => `operation ${operation}`);
  assert.equal(names.length, 2);
  const listed = async (list) => (await list.locator("code").allInnerTexts()).map((text) => text.split(" on ")[0]);

  await withReport("kafka", async (page) => {
    await openTab(page, "anomalies");
    assert.deepEqual(await listed(page.locator(".anomaly.current .proof")), names);
    await page.click(".anomaly.current .proof button");
    assert.match(await textOf(page, ".event-details pre"), new RegExp(`^${names[0]} on`));
    assert.deepEqual(await listed(page.locator("#details .proof")), names);
    assert.deepEqual((await drawnTexts(page)).filter((text) => text.startsWith("operation")), names);

    assert.match(await search(page, names[0]), /^0 messages and 2 other events/);
  });
});

test("search finds every part of an entry", async () => {
  await withReport("logged", async (page) => {
    await showWholeRun(page);
    assert.match(await search(page, "message=4"), /^6 messages/);
    await page.locator(".entry .body").first().waitFor();
    for (const text of await page.locator(".entry").evaluateAll((entries) => entries.slice(0, 2).map((entry) => entry.innerText))) {
      assert.match(await search(page, text.replaceAll("\n", " ")), /^1 message and/, text);
    }
  });
});

test("zooming in on 25 nodes leads to individual messages", async () => {
  await withReport("crowded", async (page) => {
    assert.match(await textOf(page, "#diagram .period"), /zoom in to see/);
    for (let step = 0; step < 8; step += 1) await page.press("#diagram .timeline", "+");
    await page.locator("#diagram .period", { hasText: "in flight throughout are not drawn" }).waitFor({ state: "attached" });
    assert.doesNotMatch(await textOf(page, "#diagram .period"), /zoom in/);
    assert.ok((await drawnTexts(page)).some((text) => text.startsWith("broadcast")));
  }, { hash: "#tab=timeline&t=1.5-2.5" });
});

test("tabs and Cyrillic are shown as text", async () => {
  await withReport("cyrillic", async (page) => {
    await showWholeRun(page);
    await search(page, "got echo");
    assert.equal(await textOf(page, ".entry.log .content"), "INFO\tgot echo");

    assert.match(await search(page, "привет"), /^[1-9]\d* messages/);
    await page.locator(".entry", { hasText: 'note="Привет"' }).first().click();
    await page.locator(".details pre", { hasText: '"note": "Привет"' }).waitFor();
  });
});

test("narrow window shows all of the details", async () => {
  await withReport("lost", async (page) => {
    await page.click(".cause.current .jump");
    await settled(page);
    const { clientHeight, scrollHeight } = await page.locator("#details").evaluate(({ clientHeight, scrollHeight }) => ({ clientHeight, scrollHeight }));
    assert.ok(clientHeight > 200 && clientHeight === scrollHeight, `${clientHeight} of ${scrollHeight}`);
  }, { viewport: { width: 760, height: 800 } });
});
