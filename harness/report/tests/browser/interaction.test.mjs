// Tests user interaction with report.html: following anomalies, searching, zooming, animating the
// topology and printing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { openTab, ready, settled, showWholeRun, textOf, withPage, withPlainSpaces } from "./browser.mjs";
import { load, reportPath } from "./runs.mjs";

test("anomaly links to the path of the lost value", async () => {
  const path = reportPath("lost");
  await withPage(path, {}, async (page) => {
    await ready(page);
    await page.click(".cause.current .jump");
    assert.match(await textOf(page, ".path h3"), /^Path of value 4/);
    assert.deepEqual((await page.locator(".path ol li").allTextContents()).map(withPlainSpaces), ["c3 → n2 at 1.619 s broadcast", "n2 → n1 at 1.719 s broadcast", "n1 → n0 at 1.819 s broadcast", "n0 → n3 at 1.919 s broadcast"]);
    assert.match(await textOf(page, ".path"), /The value never reached n4.*to n4, blocked by nemesis-partition-1: from n1 at 1\.819 s, from n3 at 2\.019 s/);
    await page.click("text=from n3 at 2.019 s");
    assert.match(await textOf(page, ".details h3"), /^broadcast: n3 → n4/);
    assert.match(await textOf(page, ".details dl"), /dropped at 2\.019 s, 100 ms later: blocked by nemesis-partition-1/);
    await page.waitForFunction(() => document.querySelector(".details pre").textContent === '{\n  "type": "broadcast",\n  "message": 4\n}');
    const fragment = await page.evaluate(() => location.hash);
    assert.match(fragment, /^#tab=timeline&t=[\d.]+-[\d.]+&row=\d+&value=\d+&node=4&anomaly=0$/);

    await page.click(".details .link >> nth=0");
    assert.match(await textOf(page, ".details h3"), /^broadcast: n0 → n3/, "the link selects the possible cause");
    await page.goBack();
    assert.match(await textOf(page, ".details h3"), /^broadcast: n3 → n4/, "the back button restores the selection");
    await page.goto("about:blank");
    await page.goto(pathToFileURL(path).href + fragment);
    await ready(page);
    await settled(page);
    assert.equal(await page.evaluate(() => location.hash), fragment);
    await page.click(".details >> text=close");
    assert.match(await textOf(page, ".path h3"), /^Path of value 4/);
  });
});

/** Returns the current window in seconds, read from the URL. The run is 20.01 seconds long. */
async function currentWindow(page) {
  await settled(page);
  const found = /&t=([\d.]+)-([\d.]+)/.exec(await page.evaluate(() => location.hash));
  return found ? { from: Number(found[1]), to: Number(found[2]) } : { from: 0, to: 20.01 };
}

test("all zoom and pan gestures move the window", async () => {
  await withPage(reportPath("lost"), { hasTouch: true }, async (page) => {
    await ready(page);
    await showWholeRun(page);
    const stage = page.locator("#diagram .timeline");
    const box = await stage.boundingBox();
    const pointAt = (seconds) => [box.x + 66 + ((box.width - 80) * seconds) / 22.145, box.y + 60];
    await stage.focus();
    await page.keyboard.press("+");
    assert.deepEqual(await currentWindow(page), { from: 4.429, to: 17.716 });
    await page.keyboard.press("ArrowRight");
    const panned = await currentWindow(page);
    assert.deepEqual([panned.from.toFixed(1), panned.to.toFixed(1)], ["6.4", "19.7"]);
    await page.keyboard.press("0");
    await settled(page);
    await page.mouse.move(...pointAt(22.145 / 2));
    await page.mouse.wheel(0, -240);
    const zoomed = await currentWindow(page);
    assert.ok(Math.abs(zoomed.from + zoomed.to - 22.145) < 0.1 && zoomed.to - zoomed.from < 14.4, JSON.stringify(zoomed));
    await page.mouse.down();
    await page.mouse.move(...pointAt(13), { steps: 3 });
    await page.mouse.up();
    assert.ok((await currentWindow(page)).from < zoomed.from - 0.9, "dragging to the right pans back in time");
    await page.keyboard.press("0");
    await settled(page);
    await page.keyboard.down("Shift");
    await page.mouse.move(...pointAt(2));
    await page.mouse.down();
    await page.mouse.move(...pointAt(4), { steps: 3 });
    await page.mouse.up();
    await page.keyboard.up("Shift");
    const brushed = await currentWindow(page);
    assert.ok(Math.abs(brushed.from - 2) < 0.1 && Math.abs(brushed.to - 4) < 0.1, JSON.stringify(brushed));
    await page.keyboard.press("0");
    await settled(page);
    const minimap = await page.locator(".overview").boundingBox();
    await page.mouse.move(minimap.x + 66 + (minimap.width - 80) / 2, minimap.y + 10);
    await page.mouse.down();
    await page.mouse.move(minimap.x + 66 + (minimap.width - 80) * 0.75, minimap.y + 10, { steps: 3 });
    await page.mouse.up();
    const selected = await currentWindow(page);
    assert.ok(Math.abs(selected.from - 11.1) < 0.2 && Math.abs(selected.to - 16.6) < 0.2, JSON.stringify(selected));
    await page.click("#whole-run");
    const { x, y } = await page.locator("#diagram .timeline").boundingBox();
    const client = await page.context().newCDPSession(page);
    const touch = (type, ...points) => client.send("Input.dispatchTouchEvent", { type, touchPoints: points.map((dx, id) => ({ x: x + 500 + dx, y: y + 150, id })) });
    await touch("touchStart", -40, 40);
    for (const dx of [60, 90, 120, 160]) await touch("touchMove", -dx, dx);
    await touch("touchEnd");
    const pinched = await currentWindow(page);
    assert.ok(pinched.to - pinched.from < 10, JSON.stringify(pinched));
  });
});

test("charts zoom together, apart from the diagram", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await openTab(page, "network");
    const period = async () => (await textOf(page, "#links .note")).split(",")[0];
    await page.locator("#links").scrollIntoViewIfNeeded();
    assert.equal(await period(), "0.000 s to 22.145 s");
    assert.ok(await page.locator("#whole-run").isHidden());

    const diagram = await currentWindow(page);
    await page.locator("#rates .timeline").first().press("+");
    assert.equal(await period(), "4.429 s to 17.716 s");
    assert.deepEqual(await currentWindow(page), diagram);
    await page.click("#whole-run");
    assert.equal(await period(), "0.000 s to 22.145 s");
  });
});

test("filter bar filters, searches and follows values", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    const { messages } = await load(reportPath("lost"));
    const all = [...messages.sent.keys()];
    await showWholeRun(page);
    const shownCount = async () => Number(/: ([\d,]+) message/.exec(await textOf(page, "#diagram .period"))[1]);
    assert.equal(await shownCount(), messages.count);
    await page.selectOption(".filter select", { label: "n4" });
    assert.equal(await shownCount(), all.filter((row) => messages.src[row] === 4 || messages.dest[row] === 4).length);
    await page.selectOption(".filter select", { label: "all" });
    await page.focus("#diagram .timeline");
    await page.keyboard.press("/");
    await page.keyboard.type('"message":4}');
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => / contain this text/.test(document.querySelector("#diagram .announcement").textContent));
    assert.equal(await shownCount(), Number(/^\d+/.exec(await textOf(page, "#diagram .announcement"))[0]));
    await page.getByLabel("follow value").fill("no such value");
    await page.keyboard.press("Enter");
    assert.match(await textOf(page, "#diagram .announcement"), /value no such value does not occur/);
    await page.getByLabel("follow value").fill("7");
    await page.keyboard.press("Enter");
    assert.match(await textOf(page, ".path h3"), /^Path of value 7/);
    assert.equal(await page.inputValue("input[type=search]"), "", "the search would hide the path");
  });
});

test("keyboard steps through messages and deselects", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    await page.focus("#diagram .timeline");
    await page.keyboard.press("ArrowDown");
    assert.match(await textOf(page, "#diagram .announcement"), /^n0: left and right step through its messages/);
    const times = [];
    for (let step = 0; step < 4; step += 1) {
      await page.keyboard.press("ArrowRight");
      assert.match(await textOf(page, ".details h3"), /n0/);
      times.push(parseFloat(await textOf(page, ".details dd")));
    }
    assert.deepEqual(times, times.toSorted((a, b) => a - b));
    await page.keyboard.press("Escape");
    await settled(page);
    assert.deepEqual([await page.locator(".details").count(), await page.locator(".path").count()], [0, 1]);
    await page.keyboard.press("Escape");
    await page.keyboard.press("Escape");
    await settled(page);
    assert.equal(await page.locator(".path").count(), 0);
  });
});

test("hovering shows tooltips and clicking selects", async () => {
  const { values } = (await load(reportPath("lost"))).propagation;
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    await openTab(page, "timeline");
    const { from, to } = await currentWindow(page);
    const tooltipAt = async (selector, x, y) => {
      const box = await page.locator(selector).first().boundingBox();
      await page.mouse.move(box.x + x, box.y + y);
      await settled(page);
      return withPlainSpaces(await page.locator(`${selector} .tooltip`).first().textContent());
    };
    const { width, height } = await page.locator("#diagram .timeline").boundingBox();
    // The midpoint of the message from n1 to n0.
    const x = 66 + ((1.769 - from) / (to - from)) * (width - 80);
    assert.match(await tooltipAt("#diagram .timeline", x, 20 + 4 + (height - 50) / 6), /^broadcast from n1 to n0sent at 1\.719 s.*delivered.*values: 4$/);
    await page.mouse.down();
    await page.mouse.up();
    assert.match(await textOf(page, ".details h3"), /^broadcast: n1 → n0/);
    assert.match(await tooltipAt("#diagram .timeline", 300, 5), /^nemesis-partition-1: partition n4 \| n0 n1 n2 n3.*affected 11 messages/);

    await openTab(page, "values");
    const cellWidth = Math.min(44, ((await page.locator("#matrix .grid").boundingBox()).width - 68) / values.count);
    assert.match(await tooltipAt("#matrix .grid", 66 + cellWidth * 4.5, 20 + 26 * 4.5), /^4 at n4: MISSING from the final read/);
    await page.focus("#matrix .grid");
    await page.keyboard.press("ArrowRight");
    await page.keyboard.press("Enter");
    assert.match(await textOf(page, ".path h3"), /^Path of value 5/);
    assert.ok(await page.locator(".path h3").isVisible());

    await openTab(page, "network");
    await page.locator("#links").scrollIntoViewIfNeeded();
    await settled(page);
    assert.match(await tooltipAt("#links .grid", 66 + 64 * 4.5, 20 + 26 * 3.5), /^n3 → n4messages: 17drop rate: /);
  });
});

test("chart table matches the recorded messages", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    const { messages } = await load(reportPath("lost"));
    await page.click('nav a[href="#network"]');
    await page.click("#network .data-table summary >> nth=0");
    // The chart is drawn lazily, once it is in the viewport.
    await page.locator("#network .data-table tbody tr").first().waitFor();
    const rows = await page.locator("#network .data-table tbody >> nth=0").locator("tr").evaluateAll((lines) => lines.map((line) => [...line.cells].map((cell) => parseFloat(cell.textContent.replace(",", "")))));
    const between = messages.sent.filter((_, row) => messages.src[row] < 5 && messages.dest[row] < 5).length;
    const perSecond = rows.reduce((sum, row) => sum + row[1], 0);
    const secondsPerRow = rows[1][0] - rows[0][0];
    assert.equal(Math.round(perSecond * secondsPerRow), between);
  });
});

test("topology animates and marks nodes with the value", async () => {
  await withPage(reportPath("lost"), { hash: "#t=1.5-2.2&value=4" }, async (page) => {
    await ready(page);
    await openTab(page, "network");
    await page.locator("#topology").scrollIntoViewIfNeeded();
    const holders = async (time) => {
      await page.evaluate((seconds) => (location.hash = `#t=1.5-2.2&value=4&time=${seconds}`), time);
      await settled(page);
      return page.locator("#topology .node.has-value").count();
    };
    assert.deepEqual([await holders(1.55), await holders(1.75), await holders(2.1)], [0, 2, 4]);
    assert.ok((await page.locator("#topology .edge.partitioned").count()) > 0);
    await page.evaluate(() => (location.hash = "#t=1.5-2.2&value=4"));
    const announcement = () => textOf(page, "#topology .announcement");
    const before = await announcement();
    await page.click("text=▶ play");
    await page.waitForFunction((old) => document.querySelector("#topology .announcement").textContent !== old, before);
    await page.click("text=pause");
    await settled(page);
    const stopped = await announcement();
    await page.waitForTimeout(200);
    assert.equal(await announcement(), stopped);
  });
});

test("printing draws all tabs in the light theme", async () => {
  await withPage(reportPath("lost"), { colorScheme: "dark" }, async (page) => {
    await ready(page);
    const pdf = await page.pdf();
    assert.ok(pdf.length > 100_000, `${pdf.length} bytes`);
    const printed = await page.evaluate(() => {
      dispatchEvent(new Event("beforeprint"));
      const background = getComputedStyle(document.documentElement).getPropertyValue("--bg");
      const widths = [...document.querySelectorAll(".timeline canvas:not(.overlay)")].map((canvas) => canvas.getBoundingClientRect().width);
      dispatchEvent(new Event("afterprint"));
      return { background, widths };
    });
    assert.equal(printed.background, "#ffffff");
    assert.ok(printed.widths.length > 6 && printed.widths.every((width) => width > 300 && width <= 680), `${printed.widths}`);
  });
});
