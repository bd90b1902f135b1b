// Tests that the timeline shows the evidence that it was opened for, and that its filters find it.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { filterField, openTab, ready, saveScreenshot, search, settled, showWholeRun, textOf, withPage, withPlainSpaces } from "./browser.mjs";
import { NODES, load, reportPath, runWith, scratch } from "./runs.mjs";

/** Calls `action` with the page of a fixture run, once it has loaded. */
function withReport(kind, action, options = {}) {
  return withPage(reportPath(kind), options, async (page) => {
    await ready(page);
    await action(page);
  });
}

/** Returns what the diagram draws on its canvas: `texts` and the outlines of `boxes`, with their positions. */
async function drawing(page) {
  await page.evaluate(() => {
    const { fillText, strokeRect } = CanvasRenderingContext2D.prototype;
    window.texts = new Map();
    window.boxes = [];
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      if (this.canvas.closest("#diagram .timeline")) texts.set(`${x} ${y}`, { text, x, y });
      fillText.call(this, text, x, y);
    };
    CanvasRenderingContext2D.prototype.strokeRect = function (x, y, width, height) {
      if (this.canvas.closest("#diagram .timeline")) boxes.push({ x, y, width, height });
      strokeRect.call(this, x, y, width, height);
    };
  });
  // A change of the theme redraws the diagram without moving anything.
  await page.emulateMedia({ colorScheme: "dark" });
  await page.waitForFunction(() => texts.size > 0);
  return page.evaluate(() => ({ texts: [...texts.values()], boxes }));
}

const drawnTexts = async (page) => (await drawing(page)).texts.map(({ text }) => withPlainSpaces(text));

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
    // A long poll is reduced to the key of the anomaly.
    for (const text of await page.locator(".anomaly.current .proof code").allInnerTexts()) {
      const key = anomalies[causes[0].anomalies[0]].value.replaceAll('"', "");
      assert.ok(text.length < 160 || (text.includes(`"${key}":`) && text.match(/"\d+":/g).length === 1), text);
    }
    await page.click(".anomaly.current .proof button");
    assert.match(await textOf(page, ".event-details pre"), new RegExp(`^${names[0]} on`));
    assert.deepEqual(await listed(page.locator("#details .proof")), names);
    assert.deepEqual((await drawnTexts(page)).filter((text) => text.startsWith("operation")).sort(), names);

    assert.match(await search(page, names[0]), /^0 messages and 2 other events/);
  });
});

test("transactions are found by the names that explanations use", async () => {
  const { anomalies } = (await load(reportPath("lostUpdates"))).report;
  const { text, operations } = anomalies.find(({ kind }) => kind.startsWith("G"));
  const names = new Set(text.match(/\bT\d+/g));
  assert.ok(names.has(`T${operations[0]}`), text);

  await withReport("lostUpdates", async (page) => {
    await showWholeRun(page);
    // `T1` is also the start of longer names.
    for (const name of [...names].slice(0, 2).concat("T1")) {
      assert.match(await search(page, name), /^0 messages and 2 other events/);
      assert.match(await textOf(page, ".entry .content"), new RegExp(`^operation ${name.slice(1)} on n\\d: txn ${name} `));
    }
  });
});

test("violation quotes text as text, and leads to the reply of its own node", async () => {
  // After a common pause, all nodes reply at the same time.
  const faults = join(scratch(), "faults.toml");
  writeFileSync(faults, `fault = [{ kind = "pause", targets = "all", at = "0s", for = "500ms" }]`);
  const run = runWith(["-w", "echo", "--bin", join(NODES, "cyrillic.py"), "--sim", "--rate", "100", "--time-limit", "1", "--faults", faults, "--seed", "1"]);
  const { violations } = (await load(reportPath(run))).report;
  assert.ok(new Set(violations.map((violation) => violation.first_ns)).size < violations.length, "some times coincide");

  await withReport(run, async (page) => {
    for (const [index, { node }] of violations.entries()) {
      await openTab(page, "run");
      const violation = page.locator(".violation").nth(index);
      assert.match(await violation.innerText(), /"note": ?"Привет".* unexpected field `note` for the type `echo_ok`/);
      await violation.locator(".jump").click();
      assert.match(await textOf(page, "#details h3"), new RegExp(`^echo_ok: ${node} → c`));
    }
  });
});

for (const kind of ["staleRead", "kafka", "killedLater"]) {
  test(`ticks in event order are within the period of the caption (${kind})`, async () => {
    await withReport(kind, async (page) => {
      await openTab(page, "timeline");
      const [from, to] = (await textOf(page, "#diagram .period")).split(" to ").map(parseFloat);
      const ticks = (await drawnTexts(page)).filter((text) => /^[\d.]+ s$/.test(text)).map(parseFloat);
      assert.ok(ticks.length > 1 && ticks.every((tick) => tick > from - 0.001 && tick < to + 0.001), `${from} to ${to}: ${ticks}`);
    });
  });
}

test("label of a missing value does not cover the bar of a downtime", async () => {
  await withReport("killedLater", async (page) => {
    await page.click(".cause.current .jump");
    await settled(page);
    const { texts, boxes } = await drawing(page);
    const labels = texts.filter(({ text }) => text.includes("is missing"));
    // The other boxes are the border of the plot, and the much thinner operations.
    const bars = boxes.filter(({ height }) => height > 15 && height < 30);
    assert.ok(labels.length > 0 && bars.length > 0);
    const halfLine = 6;
    for (const { y } of labels) assert.ok(bars.every((bar) => y + halfLine < bar.y || y - halfLine > bar.y + bar.height));
  });
});

test("faults are marked as healed where the last partition ends, before the time limit", async () => {
  const { report, timeLimit } = await load(reportPath("healedEarly"));
  const end = report.faults.findLast((fault) => fault.start_ns != null).end_ns;
  assert.ok(end < timeLimit - 1e9 && end < report.milestones.healed_ns - 1e9, `${end}`);

  // Put the end of the partition in the middle of a window that ends before the time limit.
  const hash = `#tab=timeline&t=${end / 1e9 - 0.5}-${end / 1e9 + 0.5}`;
  await withReport("healedEarly", async (page) => {
    await settled(page);
    const { texts, boxes: [plot] } = await drawing(page);
    const label = texts.find(({ text }) => text === "faults healed");
    assert.ok(Math.abs(label?.x - (plot.x + plot.width / 2)) < 10, JSON.stringify([label, plot]));
  }, { hash });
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

test("filter widens to the whole run, and a number matches whole", async () => {
  await withReport("lost", async (page) => {
    await openTab(page, "timeline");
    await filterField(page, "type").selectOption({ label: "init" });
    await settled(page);
    assert.equal(await listedCount(page), 10);

    await filterField(page, "type").selectOption({ label: "broadcast" });
    await search(page, "message=1");
    await page.locator(".entry .body").first().waitFor();
    for (const body of await page.locator(".entry .body").allTextContents()) assert.match(body, /message=1\b/);
  });
});

test("field of the followed value forgets its error, and stops following when it is empty", async () => {
  await withReport("lost", async (page) => {
    await openTab(page, "timeline");
    const follow = async (text) => {
      await page.getByLabel("follow value").fill(text);
      await page.keyboard.press("Enter");
      return [await textOf(page, "#diagram .announcement"), await textOf(page, "#diagram .period")].join("|");
    };
    assert.match(await follow("9999"), /^value 9999 does not occur/);
    assert.match(await follow("7"), /^\|.*following value 7$/);
    assert.doesNotMatch(await follow(""), /following/);
  });
});

test("notice about an unknown value ends when something else is selected", async () => {
  await withReport("lost", async (page) => {
    const followUnknown = async () => {
      await page.getByLabel("follow value").fill("9999");
      await page.keyboard.press("Enter");
      assert.match(await textOf(page, "#diagram .announcement"), /does not occur/);
    };
    await showWholeRun(page);
    await followUnknown();
    await openTab(page, "values");
    await page.click("#matrix .grid", { position: { x: 70, y: 30 } });
    assert.equal(await textOf(page, "#diagram .announcement"), "");

    const found = await search(page, "broadcast");
    await followUnknown();
    await page.click(".entry >> nth=0");
    assert.equal(await textOf(page, "#diagram .announcement"), found);
  });
});

test("timeline marks the node and names the kill that the explanation cites", async () => {
  const run = runWith(["-w", "broadcast", "--builtin", "broken-forgets-on-kill", "--sim", "--nemesis", "kill", "--seed", "1"], { status: 1 });
  const [cause] = (await load(reportPath(run))).report.causes;
  const [, node, kill] = /^n(\d) acknowledged .* killed by (\S+)/.exec(cause.text);
  await withReport(run, async (page) => {
    await page.click(".cause.current .jump");
    await page.waitForURL(new RegExp(`node=${node}\\b`));
    const texts = await drawnTexts(page);
    assert.ok(texts.some((text) => text.startsWith(kill)), `${texts}`);
  });
});

test("blamed operation keeps its label if the others are too close", async () => {
  const { causes, anomalies } = (await load(reportPath("staleRead"))).report;
  const [blamed] = anomalies[causes[0].anomalies[0]].operations;
  await withReport("staleRead", async (page) => {
    await openTab(page, "timeline");
    for (let step = 0; step < 6; step += 1) await page.locator("#diagram .timeline").press("-");
    await settled(page);
    assert.ok((await drawnTexts(page)).includes(`operation ${blamed}`));
  }, { viewport: { width: 400, height: 800 } });
});

test("jump scrolls to the timeline on a narrow screen", async () => {
  await withReport("lost", async (page) => {
    await page.click(".cause.current .jump");
    await settled(page);
    const { y, height } = await page.locator("#timeline").boundingBox();
    assert.ok(y >= 0 && y + height <= 601, `${y}`);
  }, { viewport: { width: 640, height: 600 } });
});
