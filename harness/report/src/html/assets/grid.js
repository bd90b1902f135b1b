// A heat map with labeled rows and columns. Columns that would be too narrow to see are merged into
// strips, and each strip shows its highest-ranked cell.
//
//             n0   n1   n2
//        n0 │    │ 12 │  7 │
//        n1 │ 11 │    │ 90 │

import { canvasFont, color, fitText, onThemeChange, sizedContext, strokeCross, strokeLine, drawText } from "./canvas.js";
import { build, drawLazily, tooltip } from "./dom.js";
import { leftMargin, NAME_TAIL } from "./timeline.js";

/** Minimum width of a strip in pixels. */
const MIN_STRIP_PIXELS = 2;

/**
 * Appends a grid to `container` and returns `{ redraw, moveTo(row, column) }`.
 *
 * `read()` returns the contents:
 * - `rows`: the row labels.
 * - `columns`: the number of columns.
 * - `name(column)`: returns the label of a column.
 * - `maxCellWidth`: the maximum width of a column in pixels.
 * - `cell(row, column)`: returns `{ rank, shade, marker, text }`. `shade` is 0 to 4 or a color
 *   variable, and `marker` is `cross`, `slash` or `dot`.
 * - `lines(row, column)`: returns the tooltip.
 * - `pick(row, column)`: handles a click.
 */
export function cellGrid(container, label, read) {
  const canvas = build("canvas", { "aria-hidden": "true" });
  const host = build("div", { class: "grid", tabindex: 0, role: "application", "aria-label": `${label}. Arrow keys move between cells, and Enter selects one.` }, canvas);
  container.append(host);
  const tip = tooltip(host);
  let cursor = null;
  // The row and column to move the cursor to. Its strip is unknown while the grid is hidden.
  let target = null;
  let grid = layOutGrid(read(), host.clientWidth);
  host.style.height = `${grid.height}px`;
  const redraw = drawLazily(host, () => {
    grid = layOutGrid(read(), host.clientWidth);
    host.style.height = `${grid.height}px`;
    if (target) cursor = [target[0], Math.floor(target[1] / grid.stripColumns)];
    drawGrid(sizedContext(canvas, grid.width, grid.height), grid, cursor);
  });
  const showTooltip = ([row, strip]) => {
    const { x, y } = cellOrigin(grid, row, strip);
    tip.show(grid.lines(row, topRankedColumn(grid, row, strip)), x + grid.cellWidth, y);
  };
  const cellAt = (event) => {
    const box = host.getBoundingClientRect();
    const strip = Math.floor((event.clientX - box.left - leftMargin) / grid.cellWidth);
    const row = Math.floor((event.clientY - box.top - grid.top) / grid.rowHeight);
    return row >= 0 && row < grid.rows.length && strip >= 0 && strip < grid.strips ? [row, strip] : null;
  };
  const pick = () => grid.pick(cursor[0], topRankedColumn(grid, ...cursor));
  const moveTo = (cell) => {
    cursor = cell;
    target = null;
    redraw();
  };
  host.addEventListener("pointermove", (event) => {
    const cell = cellAt(event);
    if (cell) showTooltip(cell);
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
    const clamp = (value, count) => Math.max(0, Math.min(count - 1, value));
    const [row, strip] = cursor ?? [-step[0], -step[1]];
    moveTo([clamp(row + step[0], grid.rows.length), clamp(strip + step[1], grid.strips)]);
    showTooltip(cursor);
  });
  onThemeChange(redraw);
  return {
    redraw,
    moveTo(row, column) {
      target = [row, column];
      redraw();
    },
  };
}

/** Returns `grid` with its dimensions added. A row has `strips` cells of `stripColumns` columns. */
function layOutGrid(grid, width) {
  const available = Math.max(100, width - leftMargin - 2);
  const stripColumns = Math.max(1, Math.ceil((grid.columns * MIN_STRIP_PIXELS) / available));
  const strips = Math.ceil(grid.columns / stripColumns);
  const rowHeight = Math.max(4, Math.min(26, Math.floor(320 / grid.rows.length)));
  const cellWidth = Math.min(grid.maxCellWidth, available / strips);
  const top = 20;
  return { ...grid, width, strips, stripColumns, rowHeight, cellWidth, top, height: top + grid.rows.length * rowHeight + 1 };
}

const cellOrigin = ({ cellWidth, rowHeight, top }, row, strip) => ({ x: leftMargin + strip * cellWidth, y: top + row * rowHeight });

/** Returns the column with the highest-ranked cell in a strip. */
function topRankedColumn({ cell, columns, stripColumns }, row, strip) {
  const first = strip * stripColumns;
  let [best, rank] = [first, -Infinity];
  for (let column = first; column < Math.min(columns, first + stripColumns); column += 1) {
    const candidate = cell(row, column).rank;
    if (candidate > rank) [best, rank] = [column, candidate];
  }
  return best;
}

function drawGrid(context, grid, cursor) {
  const { rows, strips, rowHeight, cellWidth, top } = grid;
  context.font = canvasFont();
  let nextFree = -Infinity;
  rows.forEach((name, row) => {
    const y = top + (row + 0.5) * rowHeight;
    if (y >= nextFree) drawText(context, fitText(context, name, leftMargin - 10, NAME_TAIL), leftMargin - 6, y, { align: "right" });
    if (y >= nextFree) nextFree = y + 12;
    for (let strip = 0; strip < strips; strip += 1) {
      drawCell(context, grid.cell(row, topRankedColumn(grid, row, strip)), { ...cellOrigin(grid, row, strip), width: cellWidth, height: rowHeight });
    }
  });
  drawColumnNames(context, grid);
  if (!cursor) return;
  const { x, y } = cellOrigin(grid, ...cursor);
  context.strokeStyle = color("--accent");
  context.lineWidth = 2.5;
  context.strokeRect(x, y, Math.max(cellWidth, 3), rowHeight);
}

/** Draws as many column labels as fit. */
function drawColumnNames(context, { name, strips, stripColumns, cellWidth, top, width }) {
  let nextFree = -Infinity;
  context.font = canvasFont();
  for (let strip = 0; strip < strips; strip += 1) {
    const text = fitText(context, name(strip * stripColumns), 60);
    const half = context.measureText(text).width / 2;
    const x = leftMargin + (strip + 0.5) * cellWidth;
    if (x - half < nextFree || x + half > width) continue;

    // A label that is wider than its column needs more distance to be told from the next.
    nextFree = x + half + (2 * half > cellWidth ? 24 : 2);
    drawText(context, text, x, top - 9, { color: "--muted", align: "center" });
  }
}

/** Draws one cell of the grid or its legend. */
export function drawCell(context, { shade, marker, text }, { x, y, width, height }) {
  const [w, h] = [width - (width >= 6 ? 1 : 0), height - (height >= 8 ? 1 : 0)];
  const isShade = typeof shade === "number";
  context.fillStyle = color(isShade ? `--shade${shade}` : (shade ?? "--subtle"));
  context.fillRect(x, y, w, h);
  const foreground = isShade ? `--on-shade${shade}` : shade === "--bad" ? "--bg" : "--muted";
  const [centerX, centerY, r] = [x + w / 2, y + h / 2, Math.min(w, h) / 2 - 2.5];
  context.strokeStyle = color(foreground);
  context.lineWidth = shade === "--bad" ? 2 : 1;
  // If a cross does not fit, a horizontal line distinguishes the cell from a dark one.
  if (marker === "cross" && r < 1) strokeLine(context, [x, centerY], [x + w, centerY]);
  else if (marker === "cross") strokeCross(context, centerX, centerY, r);
  else if (marker === "slash") strokeLine(context, [x + 1, y + h - 1], [x + w - 1, y + 1]);
  else if (marker === "dot") context.strokeRect(centerX - 0.5, centerY - 0.5, 1, 1);
  if (!text || height < 14) return;
  context.font = canvasFont(10.5);
  if (context.measureText(text).width < w - 3) drawText(context, text, centerX, centerY, { color: foreground, font: canvasFont(10.5), align: "center" });
}
