// What people do with report.html: they follow the evidence, look for messages, zoom, play, print.

import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { ready, settled, text, withPage } from "./open.mjs";
import { load, reportOf } from "./runs.mjs";

test("one click on the evidence shows the path of a lost message, where it stopped, and why; the address keeps it", async () => {
  const path = reportOf("lost");
  await withPage(path, {}, async (page) => {
    await ready(page);
    await page.click("#evidence .moment >> nth=0");
    await settled(page);
    assert.match(await text(page, ".path h3"), /^The path of 4/);
    assert.deepEqual(await page.locator(".path ol li").allTextContents(), ["c3 → n2 at 1.609 s broadcast", "n2 → n1 at 1.709 s broadcast", "n1 → n0 at 1.809 s broadcast", "n0 → n3 at 1.909 s broadcast"]);
    assert.match(await text(page, ".path"), /to n4, cut off by nemesis-partition-1: from n1 at 1\.809 s from n3 at 2\.009 s.*It never came to n4/);
    assert.match(await text(page, ".details h3"), /^broadcast: n3 → n4/, "the message that would have brought it last");
    assert.match(await text(page, ".details dl"), /dropped at 2\.009 s, 100 ms later: cut off by nemesis-partition-1/);
    await page.waitForFunction(() => document.querySelector(".details pre").textContent === '{\n  "type": "broadcast",\n  "message": 4\n}');
    const [stage, panel] = await Promise.all([".timeline", ".panel"].map((one) => page.locator(one).first().boundingBox()));
    assert.ok(panel.y >= stage.y + 20 + 5 * 64, "the drawer does not cover n4");
    const address = await page.evaluate(() => location.hash);
    assert.match(address, /^#t=[\d.]+-[\d.]+&row=\d+&element=\d+&node=4$/);

    await page.click(".details .link >> nth=0");
    await settled(page);
    assert.match(await text(page, ".details h3"), /^broadcast: n0 → n3/, "what came before is a click away");
    await page.goBack();
    await settled(page);
    assert.match(await text(page, ".details h3"), /^broadcast: n3 → n4/, "and the browser's way back leads back");
    await page.goto("about:blank");
    await page.goto(pathToFileURL(path).href + address);
    await ready(page);
    await settled(page);
    assert.equal(await page.evaluate(() => location.hash), address);
    assert.match(await text(page, ".path h3"), /^The path of 4/);
  });
});

/** The stretch that is looked at, in seconds, out of the address; these runs have 20. */
async function windowOf(page) {
  await settled(page);
  const found = /t=([\d.]+)-([\d.]+)/.exec(await page.evaluate(() => location.hash));
  return found ? { from: Number(found[1]), to: Number(found[2]) } : { from: 0, to: 20 };
}

test("wheel, keys, dragging, fingers and the strip of the whole run move every timeline alike", async () => {
  await withPage(reportOf("lost"), { hasTouch: true }, async (page) => {
    await ready(page);
    for (const id of ["diagram", "latency"]) {
      await page.click(`nav a[href="#${id}"]`);
      const stage = page.locator(`#${id} .timeline`).first();
      const box = await stage.boundingBox();
      const at = (seconds) => [box.x + 66 + ((box.width - 80) * seconds) / 20, box.y + 60];
      await stage.focus();
      await page.keyboard.press("+");
      assert.deepEqual(await windowOf(page), { from: 4, to: 16 });
      await page.keyboard.press("ArrowRight");
      assert.deepEqual(await windowOf(page), { from: 5.8, to: 17.8 });
      await page.keyboard.press("0");
      await page.mouse.move(...at(10));
      await page.mouse.wheel(0, -240);
      const zoomed = await windowOf(page);
      assert.ok(Math.abs(zoomed.from + zoomed.to - 20) < 0.1 && zoomed.to - zoomed.from < 13, JSON.stringify(zoomed));
      await page.mouse.down();
      await page.mouse.move(...at(12), { steps: 3 });
      await page.mouse.up();
      assert.ok((await windowOf(page)).from < zoomed.from - 0.9, "dragging to the right shows what was before");
      await page.keyboard.press("0");
      await page.keyboard.down("Shift");
      await page.mouse.move(...at(2));
      await page.mouse.down();
      await page.mouse.move(...at(4), { steps: 3 });
      await page.mouse.up();
      await page.keyboard.up("Shift");
      const brushed = await windowOf(page);
      assert.ok(Math.abs(brushed.from - 2) < 0.1 && Math.abs(brushed.to - 4) < 0.1, JSON.stringify(brushed));
      await page.keyboard.press("0");
    }
    await page.click('nav a[href="#diagram"]');
    const strip = await page.locator(".overview").boundingBox();
    await page.mouse.move(strip.x + 66 + (strip.width - 80) / 2, strip.y + 10);
    await page.mouse.down();
    await page.mouse.move(strip.x + 66 + (strip.width - 80) * 0.75, strip.y + 10, { steps: 3 });
    await page.mouse.up();
    const chosen = await windowOf(page);
    assert.ok(Math.abs(chosen.from - 10) < 0.2 && Math.abs(chosen.to - 15) < 0.2, JSON.stringify(chosen));
    await page.click("text=whole run");
    const { x, y } = await page.locator("#diagram .timeline").boundingBox();
    const client = await page.context().newCDPSession(page);
    const touch = (type, ...points) => client.send("Input.dispatchTouchEvent", { type, touchPoints: points.map((dx, id) => ({ x: x + 500 + dx, y: y + 150, id })) });
    await touch("touchStart", -40, 40);
    for (const dx of [60, 90, 120, 160]) await touch("touchMove", -dx, dx);
    await touch("touchEnd");
    const pinched = await windowOf(page);
    assert.ok(pinched.to - pinched.from < 10, JSON.stringify(pinched));
  });
});

test("the filter shows messages of a type, of a node, dropped ones, or with a text, and a value is followed", async () => {
  await withPage(reportOf("lost"), {}, async (page) => {
    await ready(page);
    const { messages, kinds, ends } = await load(reportOf("lost"));
    const all = [...messages.sent.keys()];
    await page.click('nav a[href="#diagram"]');
    const shown = async () => (await settled(page), Number(/: ([\d,]+) message/.exec(await text(page, "#diagram .note"))[1]));
    assert.equal(await shown(), messages.count);
    await page.selectOption(".filter select >> nth=0", { label: "broadcast" });
    assert.equal(await shown(), all.filter((row) => kinds[messages.kind[row]] === "broadcast").length);
    await page.selectOption(".filter select >> nth=1", { label: "n4" });
    const isAsked = (row) => kinds[messages.kind[row]] === "broadcast" && [messages.src[row], messages.dest[row]].some((end) => ends[end].name === "n4");
    assert.equal(await shown(), all.filter(isAsked).length);
    await page.click("text=clear");
    await page.check("text=only dropped");
    assert.equal(await shown(), all.filter((row) => messages.fate[row] === 2).length);
    await page.click("text=clear");
    await page.focus("#diagram .timeline");
    await page.keyboard.press("/");
    await page.keyboard.type('"message":4}');
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => / messages have this text/.test(document.querySelector("#diagram .said").textContent));
    assert.equal(await shown(), Number(/^\d+/.exec(await text(page, "#diagram .said"))[0]));
    await page.click("text=clear");
    await page.fill("input[placeholder='17']", "no such value");
    await page.keyboard.press("Enter");
    assert.match(await text(page, "#diagram .said"), /no value no such value is known/);
    await page.fill("input[placeholder='17']", "7");
    await page.keyboard.press("Enter");
    await settled(page);
    assert.match(await text(page, ".path h3"), /^The path of 7/);
  });
});

test("keys go from message to message along a track, and let go of what is chosen, the innermost first", async () => {
  await withPage(reportOf("lost"), {}, async (page) => {
    await ready(page);
    await page.fill("input[placeholder='17']", "4");
    await page.keyboard.press("Enter");
    await page.focus("#diagram .timeline");
    await page.keyboard.press("ArrowDown");
    assert.match(await text(page, "#diagram .said"), /^n0: left and right go along its messages/);
    const times = [];
    for (let step = 0; step < 4; step += 1) {
      await page.keyboard.press("ArrowRight");
      await settled(page);
      assert.match(await text(page, ".details h3"), /n0/);
      times.push(parseFloat(await text(page, ".details dd")));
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

test("the pointer tells what is under it, and a click chooses it: messages, operations, faults, cells, links", async () => {
  await withPage(reportOf("lost"), {}, async (page) => {
    await ready(page);
    await page.click('nav a[href="#diagram"]');
    await page.fill("input[placeholder='17']", "4");
    await page.keyboard.press("Enter");
    const { from, to } = await windowOf(page);
    const under = async (selector, x, y) => {
      const box = await page.locator(selector).first().boundingBox();
      await page.mouse.move(box.x + x, box.y + y);
      await settled(page);
      return page.locator(`${selector} .tip`).first().textContent();
    };
    const { width } = await page.locator("#diagram .timeline").boundingBox();
    // From n1 to n0, halfway.
    const x = 66 + ((1.759 - from) / (to - from)) * (width - 80);
    assert.match(await under("#diagram .timeline", x, 20 + 4 + 64), /^broadcast from n1 to n0sent at 1\.709 s.*delivered.*carried 4$/);
    await page.mouse.down();
    await page.mouse.up();
    await settled(page);
    assert.match(await text(page, ".details h3"), /^broadcast: n1 → n0/);
    assert.match(await under("#diagram .timeline", 300, 5), /^nemesis-partition-1: cut n4 \| n0 n1 n2 n3.*touched 11 messages/);

    await page.click('nav a[href="#matrix"]');
    assert.match(await under("#matrix .grid", 66 + 18 * 4.5, 2 + 22 * 4.5), /^4 at n4: MISSING from the final read/);
    await page.focus("#matrix .grid");
    await page.keyboard.press("ArrowRight");
    await page.keyboard.press("Enter");
    await settled(page);
    assert.match(await text(page, ".path h3"), /^The path of 5/);
    assert.ok(await page.locator(".path h3").evaluate((title) => title.getBoundingClientRect().top < innerHeight), "in sight");

    await page.click('nav a[href="#links"]');
    await page.evaluate(() => (location.hash = "#t=0-20"));
    assert.match(await under("#links .grid", 66 + 64 * 4.5, 26 + 22 * 3.5), /^n3 → n4messages: 16share dropped: /);
  });
});

test("a chart can be read as a table, and its numbers are those of the run", async () => {
  await withPage(reportOf("lost"), {}, async (page) => {
    await ready(page);
    const { messages, end } = await load(reportOf("lost"));
    await page.click("#network summary >> nth=0");
    // Drawn when it is seen.
    await page.locator("#network details tbody tr").first().waitFor();
    const rows = await page.locator("#network details tbody >> nth=0").locator("tr").evaluateAll((lines) => lines.map((line) => [...line.cells].map((cell) => parseFloat(cell.textContent.replace(",", "")))));
    const between = messages.sent.filter((_, row) => messages.src[row] < 5 && messages.dest[row] < 5).length;
    const perSecond = rows.reduce((sum, row) => sum + row[1], 0);
    assert.equal(Math.round((perSecond * end) / 1e9 / rows.length), between);
  });
});

test("the topology plays, stops, and shows who had the value that is followed", async () => {
  await withPage(reportOf("lost"), { hash: "#t=1.5-2.2&element=4" }, async (page) => {
    await ready(page);
    await page.click('nav a[href="#topology"]');
    const holders = async (time) => {
      await page.evaluate((time) => (location.hash = `#t=1.5-2.2&element=4&time=${time}`), time);
      await settled(page);
      return page.locator("#topology .node.has").count();
    };
    assert.deepEqual([await holders(1.55), await holders(1.75), await holders(2.1)], [0, 2, 4]);
    assert.ok((await page.locator("#topology .edge.cut").count()) > 0);
    await page.evaluate(() => (location.hash = "#t=1.5-2.2&element=4"));
    const said = () => text(page, "#topology .said");
    const before = await said();
    await page.click("text=▶ play");
    await page.waitForFunction((before) => document.querySelector("#topology .said").textContent !== before, before);
    await page.click("text=pause");
    await settled(page);
    const stopped = await said();
    await page.waitForTimeout(200);
    assert.equal(await said(), stopped);
  });
});

test("on paper every part is drawn, in light colours, without having been looked at", async () => {
  await withPage(reportOf("lost"), { colorScheme: "dark" }, async (page) => {
    await ready(page);
    const pdf = await page.pdf();
    assert.ok(pdf.length > 100_000, `${pdf.length} bytes`);
    const printed = await page.evaluate(() => {
      dispatchEvent(new Event("beforeprint"));
      const paper = getComputedStyle(document.documentElement).getPropertyValue("--paper");
      const widths = [...document.querySelectorAll(".timeline canvas:not(.over)")].map((canvas) => canvas.getBoundingClientRect().width);
      dispatchEvent(new Event("afterprint"));
      return { paper, widths };
    });
    assert.equal(printed.paper, "#ffffff");
    assert.ok(printed.widths.length > 6 && printed.widths.every((width) => width > 300 && width <= 680), `${printed.widths}`);
  });
});
