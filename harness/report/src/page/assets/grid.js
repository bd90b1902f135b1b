// A grid of cells with names at its rows and columns. Columns that are too narrow to be seen are drawn
// together, as the one of them that tells most.
//
//             n0   n1   n2
//        n0 │    │ 12 │  7 │
//        n1 │ 11 │    │ 90 │

import { canvasFont, color, fitted, onThemeChange, sizedContext, strokeCross, strokeLine, write } from "./canvas.js";
import { build, lazily, tooltip } from "./elements.js";
import { LEFT } from "./timeline.js";

/** Pixels of a column. */
const NARROWEST = 2;

/**
 * Puts a grid into `container`. `read()` gives what it shows:
 * `rows`: names; `columns`: how many; `names`: those of the columns, if they have any; `widest`: pixels of a column;
 * `cell(row, column)`: `{ rank, shade, sign, text }`: of cells drawn as one, that of the highest rank is shown;
 * `shade` is 0 to 4, or a colour; `sign` is `cross`, `slash` or `dot`;
 * `lines(row, column)`: what there is to say; `pick(row, column)`.
 * Gives `{ redraw, moveTo(row, column) }`.
 */
export function cellGrid(container, label, read) {
  const canvas = build("canvas", { "aria-hidden": "true" });
  const host = build("div", { class: "grid", tabindex: 0, role: "application", "aria-label": `${label}. Arrow keys go from cell to cell, Enter chooses one.` }, canvas);
  container.append(host);
  const tip = tooltip(host);
  let cursor = null;
  let grid = layOut(read(), host.clientWidth);
  host.style.height = `${grid.height}px`;
  const redraw = lazily(host, () => {
    grid = layOut(read(), host.clientWidth);
    host.style.height = `${grid.height}px`;
    drawGrid(sizedContext(canvas, grid.width, grid.height), grid, cursor);
  });
  const tell = ([row, strip]) => {
    const { x, y } = boxOf(grid, row, strip);
    tip.show(grid.lines(row, strongest(grid, row, strip)), x + grid.cellWidth, y);
  };
  const cellAt = (event) => {
    const box = host.getBoundingClientRect();
    const strip = Math.floor((event.clientX - box.left - LEFT) / grid.cellWidth);
    const row = Math.floor((event.clientY - box.top - grid.top) / grid.rowHeight);
    return row >= 0 && row < grid.rows.length && strip >= 0 && strip < grid.strips ? [row, strip] : null;
  };
  const pick = () => grid.pick(cursor[0], strongest(grid, ...cursor));
  const moveTo = (cell) => {
    cursor = cell;
    redraw();
  };
  host.addEventListener("pointermove", (event) => {
    const cell = cellAt(event);
    if (cell) tell(cell);
    else tip.hide();
  });
  host.addEventListener("pointerleave", tip.hide);
  host.addEventListener("blur", tip.hide);
  host.addEventListener("click", (event) => {
    const cell = cellAt(event);
    if (!cell) return;
    moveTo(cell);
    pick();
  });
  host.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: [0, -1], ArrowRight: [0, 1], ArrowUp: [-1, 0], ArrowDown: [1, 0] }[event.key];
    if (event.ctrlKey || event.metaKey || event.altKey || !(step || (event.key === "Enter" && cursor))) return;
    event.preventDefault();
    if (!step) return pick();
    const within = (value, count) => Math.max(0, Math.min(count - 1, value));
    const [row, strip] = cursor ?? [-step[0], -step[1]];
    moveTo([within(row + step[0], grid.rows.length), within(strip + step[1], grid.strips)]);
    tell(cursor);
  });
  onThemeChange(redraw);
  return { redraw, moveTo: (row, column) => moveTo([row, Math.floor(column / grid.together)]) };
}

/** Adds the sizes: `strips` cells a row, with `together` columns in each. */
function layOut(grid, width) {
  const inside = Math.max(100, width - LEFT - 2);
  const together = Math.max(1, Math.ceil((grid.columns * NARROWEST) / inside));
  const strips = Math.ceil(grid.columns / together);
  const rowHeight = Math.max(4, Math.min(22, Math.floor(480 / grid.rows.length)));
  const cellWidth = Math.min(grid.widest, inside / strips);
  const top = grid.names ? 26 + (cellWidth < 40 ? 34 : 0) : 2;
  return { ...grid, width, strips, together, rowHeight, cellWidth, top, height: top + grid.rows.length * rowHeight + 1 };
}

const boxOf = ({ cellWidth, rowHeight, top }, row, strip) => ({ x: LEFT + strip * cellWidth, y: top + row * rowHeight });

/** The column of a strip whose cell tells most. */
function strongest({ cell, columns, together }, row, strip) {
  const first = strip * together;
  let [best, rank] = [first, -Infinity];
  for (let column = first; column < Math.min(columns, first + together); column += 1) {
    const one = cell(row, column).rank;
    if (one > rank) [best, rank] = [column, one];
  }
  return best;
}

function drawGrid(context, grid, cursor) {
  const { rows, strips, rowHeight, cellWidth, top } = grid;
  context.font = canvasFont();
  let free = -Infinity;
  rows.forEach((name, row) => {
    const y = top + (row + 0.5) * rowHeight;
    if (y >= free) write(context, fitted(context, name, LEFT - 10), LEFT - 6, y, { align: "right" });
    if (y >= free) free = y + 12;
    for (let strip = 0; strip < strips; strip += 1) {
      drawCell(context, grid.cell(row, strongest(grid, row, strip)), { ...boxOf(grid, row, strip), width: cellWidth, height: rowHeight });
    }
  });
  if (grid.names) drawColumnNames(context, grid);
  if (!cursor) return;
  const { x, y } = boxOf(grid, ...cursor);
  context.strokeStyle = color("--accent");
  context.lineWidth = 2.5;
  context.strokeRect(x, y, Math.max(cellWidth, 3), rowHeight);
}

/** Names stand level over wide columns, and lean over narrow ones. */
function drawColumnNames(context, { names, cellWidth, top }) {
  let free = -Infinity;
  names.forEach((name, column) => {
    const x = LEFT + (column + 0.5) * cellWidth;
    if (x < free) return;
    free = x + 12;
    const level = cellWidth >= 40;
    context.save();
    context.translate(x, top - 7);
    if (!level) context.rotate(-Math.PI / 3);
    write(context, fitted(context, name, level ? cellWidth - 4 : 56), 0, 0, { align: level ? "center" : "left" });
    context.restore();
  });
}

/** Draws one cell; also for a legend. */
export function drawCell(context, { shade, sign, text }, { x, y, width, height }) {
  const [w, h] = [width - (width >= 6 ? 1 : 0), height - (height >= 8 ? 1 : 0)];
  const isShade = typeof shade === "number";
  context.fillStyle = color(isShade ? `--shade${shade}` : (shade ?? "--faint"));
  context.fillRect(x, y, w, h);
  const ink = isShade ? `--on-shade${shade}` : shade === "--bad" ? "--paper" : "--quiet";
  const [middle, centre, r] = [x + w / 2, y + h / 2, Math.min(w, h) / 2 - 2.5];
  context.strokeStyle = color(ink);
  context.lineWidth = shade === "--bad" ? 2 : 1;
  // Where there is no room for a cross, a line across tells the cell from dark ones.
  if (sign === "cross" && r < 1) strokeLine(context, [x, centre], [x + w, centre]);
  else if (sign === "cross") strokeCross(context, middle, centre, r);
  else if (sign === "slash") strokeLine(context, [x + 1, y + h - 1], [x + w - 1, y + 1]);
  else if (sign === "dot") context.strokeRect(middle - 0.5, centre - 0.5, 1, 1);
  if (!text || height < 14) return;
  context.font = canvasFont(10.5);
  if (context.measureText(text).width < w - 3) write(context, text, middle, centre, { color: ink, font: canvasFont(10.5), align: "center" });
}
