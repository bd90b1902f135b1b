// The tabs, which show one section at a time, and the buttons that belong to no tab.

import { showAllEvents } from "./navigation.js";
import { view } from "./view.js";

const tabLink = (id) => document.querySelector(`nav a[href="#${id}"]`);

/** Returns the ids of the tabs. */
export function tabIds() {
  return Array.from(document.querySelectorAll("section.tab"), (section) => section.id);
}

/** Removes the tabs whose plots all lack data, and makes the others follow the view. */
export function mountTabs(run) {
  for (const section of document.querySelectorAll("section.tab")) {
    const link = tabLink(section.id);
    if (section.querySelector(".plot") && !section.querySelector(".plot:not([hidden])")) {
      section.remove();
      link.remove();
      continue;
    }

    link.addEventListener("click", (event) => {
      event.preventDefault();
      view.setTab(section.id);
    });
  }
  view.on("tab", showCurrentTab);
  mountWholeRunButton(run);
}

function mountWholeRunButton(run) {
  const button = document.getElementById("whole-run");
  button.addEventListener("click", () => {
    if (view.tab !== "timeline") {
      view.charts.reset();
      return;
    }

    showAllEvents(run);
    view.clearFilter();
    view.reset();
    view.order.reset();
  });

  const update = () => {
    const hasZoomedChart = view.charts.isZoomed && document.getElementById(view.tab).querySelector(".plot");
    button.hidden = view.tab !== "timeline" && !hasZoomedChart;
  };
  for (const event of ["tab", "charts"]) view.on(event, update);
}

function showCurrentTab() {
  for (const id of tabIds()) {
    document.getElementById(id).classList.toggle("current", id === view.tab);
    tabLink(id).ariaCurrent = id === view.tab ? "page" : null;
  }
}

/** Makes the button in the header copy the command that reproduces the run. */
export function mountCopyButton() {
  const copy = document.getElementById("copy");
  const label = copy?.textContent;
  copy?.addEventListener("click", async () => {
    const command = document.querySelector("#run code.command");
    try {
      await navigator.clipboard.writeText(command.textContent);
      copy.textContent = "Copied";
      setTimeout(() => (copy.textContent = label), 2000);
    } catch {
      // A page that is served over plain HTTP has no clipboard, so the user has to copy the command.
      view.setTab("run");
      showCurrentTab();
      getSelection().selectAllChildren(command);
    }
  });
}
