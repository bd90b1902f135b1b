//! The HTML template of the report: the static content, and the containers that the script fills.
//!
//! ```text
//!   ┌─────────────────────────────────────────────┐
//!   │ verdict                                     │
//!   ├──────────────┬──────────────────────────────┤
//!   │ causes, or   │ tabs                         │
//!   │ main numbers ├──────────────────────────────┤
//!   ├──────────────┤ the current tab              │
//!   │ details      │                              │
//!   └──────────────┴──────────────────────────────┘
//! ```
//!
//! Without the script, and in print, the same elements follow each other as a document.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use maud::{Html, html};
use swelkie_analysis::causes::group_by_kind;
use swelkie_checkers::{Metrics, Verdict};
use swelkie_engine::FaultRecord;
use swelkie_engine::Rate;
use swelkie_protocol::text::{counted, grouped, quantity};
use swelkie_protocol::units::exact_duration;
use swelkie_store::report::{MergedTrace, Report};

use super::assets::ASSETS;
use super::data::ReportData;
use super::findings::{self, Findings};
use super::metrics;
use crate::counterexample::Cluster;
use crate::page::{self, Additions, Attachments, Badge, Page, PageKind, safe_line};
use crate::parts::{Fact, render_facts};
use crate::show::timeline;
use crate::summary::{
    CATCH_UP_HEADING, baseline, describe_duration, format_catch_up, format_fault_end, has_catch_up,
};

/// A table with more faults is collapsed.
const MAX_OPEN_FAULTS: usize = 5;

/// A part of the report that fills the screen beside the causes.
struct Tab {
    id: &'static str,
    title: &'static str,
    content: Html,
}

impl Tab {
    fn new(id: &'static str, title: &'static str, content: Html) -> Tab {
        Tab { id, title, content }
    }
}

/// Renders the complete HTML document.
pub(super) fn render(report: &Report, data: &ReportData) -> String {
    let tabs = tabs(report, data);
    let body = html! {
        aside {
            div #summary { (summary(report, data)) }
            div #details aria-live="polite" {}
        }
        nav.tabs aria-label="Views" {
            @for tab in &tabs { a href={ "#" (tab.id) } { (tab.title) } }
            button #whole-run type="button" { "Show the whole run" }
        }
        @for tab in &tabs {
            section.tab id=(tab.id) aria-label=(tab.title) { h2 { (tab.title) } (tab.content) }
        }
    };

    let page = Page {
        kind: PageKind::Run,
        attachments: Attachments::default(),
        badge: Some(data.badge),
        subject: format!("{} on {}", report.spec.workload(), report.spec.target()),
        headline: report.headline.clone(),
        facts: Vec::new(),
        body,
    };
    page.render_with(&Additions {
        head: html! {
            meta http-equiv="Content-Security-Policy" content=(ASSETS.policy);
            style {
                (Html::from_already_escaped_const(page::STYLE))
                (Html::from_already_escaped_const(ASSETS.style))
            }
        },
        header: html! {
            @if !report.run.command.is_empty() {
                button #copy type="button" { "Copy reproduce command" }
            }
            p #status role="status" {}
            noscript {
                p { "Diagrams and charts need JavaScript, which is disabled. The rest of the report works without it." }
            }
        },
        end: html! {
            (embedded_data(data))
            script type="module" { (Html::from_already_escaped_const(&ASSETS.script)) }
        },
    })
}

/// Renders the panel that stays visible beside every tab: the causes of the failure, or the main
/// numbers if there are none, and any notes.
fn summary(report: &Report, data: &ReportData) -> Html {
    let shown = report.shown_warnings();
    let mut warnings: Vec<String> = shown.iter().map(ToString::to_string).collect();
    warnings.extend_from_slice(&report.run.render_errors);
    let omissions = html! {
        ul { @for sentence in &data.omissions { li { (safe_line(sentence)) } } }
    };

    html! {
        @if report.anomalies.is_empty() {
            (metrics::main_numbers(report))
        } @else {
            (metrics::early_stop(report))
            (Findings::of_run(report).causes())
        }
        // The panel is too narrow for the table of changes, which is in a tab.
        @if let Some(changes) = &report.baseline {
            @let sentences = html! { @for text in baseline::sentences(changes) { p { (text) } } };
            (page::section("changes", "Compared with the baseline", sentences))
        }
        (findings::last_logs(&report.run.last_logs))
        (findings::violations(report))
        (page::warnings(&warnings))
        @if !data.omissions.is_empty() {
            (page::collapsed_section("omissions", "Omitted from this report", omissions))
        }
    }
}

/// Returns the tabs. The script removes those for which it has nothing to draw.
fn tabs(report: &Report, data: &ReportData) -> Vec<Tab> {
    let mut tabs = Vec::new();
    let mut changes = report.baseline.as_ref();

    // For a valid run, the chart of propagation comes first. Otherwise the matrix of nodes and
    // values does, because it shows which values are missing.
    let mut values = ["propagation", "matrix"];
    if !report.anomalies.is_empty() {
        values.reverse();
        let evidence = html! {
            (Findings::of_run(report).evidence())
            // A limit on the baseline is judged after the run, so no cause lists its anomaly.
            @for (index, anomaly) in report.anomalies.iter().enumerate() {
                @if !report.causes.iter().any(|cause| cause.anomalies.contains(&index)) {
                    p.prose { (safe_line(&anomaly.text)) }
                    @if let Some(changes) = changes.take() { (baseline::render_table(changes, None)) }
                }
            }
        };
        tabs.push(Tab::new("anomalies", "Anomaly", evidence));
    }

    let operations = html! {
        (metrics::operations_table(&report.metrics))
        (plots(&["latency", "clients"]))
    };
    let network = html! {
        (metrics::message_types_table(report))
        (plots(&["links", "rates", "topology"]))
    };
    tabs.extend([
        Tab::new("timeline", "Timeline", plots(&["diagram"])),
        Tab::new("values", "Values", plots(&values)),
        Tab::new("operations", "Operations", operations),
        Tab::new("network", "Network", network),
    ]);
    if let Some(graph) = flame_graph(report, data) {
        tabs.push(Tab::new("flame", "Flame graph", graph));
    }

    let run = html! {
        @if let Some(changes) = changes { (baseline::render_table(changes, None)) }
        (render_facts(&run_facts(report, data)))
        (page::section("result", "Result", metrics::key_metrics(report)))
        (faults(&report.faults))
        (metrics_section(&report.metrics))
        footer {
            p { "Generated by Swelkie " (safe_line(&report.run.swelkie)) " on " (safe_line(&report.run.host)) "." }
        }
    };
    tabs.push(Tab::new("run", "Run", run));
    tabs
}

/// Renders the containers with these ids, which `assets/main.js` fills.
fn plots(ids: &[&str]) -> Html {
    html! { @for id in ids { div.plot id=(id) {} } }
}

/// Renders the document for a checked history. It has no interactive sections, and no script.
pub(super) fn render_history(
    workload: &str,
    source: &str,
    verdict: &Verdict,
    cluster: Cluster,
) -> String {
    let findings = Findings {
        anomalies: &verdict.anomalies,
        causes: &group_by_kind(&verdict.anomalies),
        cluster,
        report: None,
    };
    let body = html! {
        @if !verdict.anomalies.is_empty() {
            (page::section("anomalies", "Anomalies", findings.evidence()))
        }
        (page::warnings(&verdict.warnings))
        (faults(cluster.faults))
        (metrics_section(&verdict.metrics))
    };

    let page = Page {
        kind: PageKind::History,
        attachments: Attachments::default(),
        badge: Some(Badge::for_validity(verdict.validity)),
        subject: format!("{workload} {source}"),
        headline: swelkie_analysis::check::headline(workload, verdict),
        facts: vec![
            Fact::new("workload", workload),
            Fact::new("history", source),
        ],
        body,
    };
    page.render()
}

fn metrics_section(all: &Metrics) -> Html {
    page::collapsed_section("metrics", "All metrics", metrics::all_metrics(all))
}

/// Renders the profile of a run with `--trace flame`.
///
/// The graph is embedded, because a link to `flame.svg` works only while the report is next to the
/// run's files. It is embedded as an image, so its scripts do not run.
fn flame_graph(report: &Report, data: &ReportData) -> Option<Html> {
    let trace = report.run.trace.as_ref()?;
    let svg = data.flame_graph.as_ref()?;
    Some(html! {
        img src={ "data:image/svg+xml;base64," (BASE64_STANDARD.encode(svg)) } alt=(safe_line(&trace.description));
        p { "To zoom and search, open " a href=(MergedTrace::FILE_NAME) { (MergedTrace::FILE_NAME) } " from the run's directory." }
    })
}

/// Returns the parameters of a run, and how to reproduce it.
fn run_facts(report: &Report, data: &ReportData) -> Vec<Fact> {
    let spec = &report.spec;
    let mut network = vec![format!("latency {}", spec.latency())];
    network.extend_from_slice(&report.run.link_conditions);
    if let Some(topology) = spec.topology() {
        let remark = if report.run.ignores_topology {
            " (no effect)"
        } else {
            ""
        };
        network.push(format!("topology {topology}{remark}"));
    }

    let mut facts = vec![
        Fact::new("nodes", describe_cluster(report)),
        Fact::new("load", describe_load(report)),
        Fact::new("network", network.join(", ")),
        Fact::new("messages", grouped(data.messages as u64)),
        Fact::new("seed", spec.seed().0),
    ];
    if !report.run.started.is_empty() {
        facts.push(Fact::new("started", &report.run.started));
    }
    if let Some(client) = &spec.client {
        facts.push(Fact::new("client", client.to_string_lossy()));
    }

    // The button in the header copies the first command.
    if !report.run.command.is_empty() {
        facts.push(Fact::command("reproduce", &report.run.command));
    }
    if let Some(command) = &report.run.live_command {
        facts.push(Fact::command("run live", command));
    }
    if let Some(command) = timeline::command(report) {
        facts.push(Fact::command("timeline", command));
    }
    if let Some(directory) = &report.run.directory {
        facts.push(Fact::command("files", directory.display()));
    }
    facts
}

/// Returns text such as `5 nodes, sim (10.0 s simulated in 12.0 ms)`.
fn describe_cluster(report: &Report) -> String {
    let nodes = counted(report.nodes().len() as u64, "node", "nodes");
    format!(
        "{nodes}, {} ({})",
        report.spec.mode(),
        describe_duration(report)
    )
}

/// Returns text such as `5 operations per second for 10s from 5 clients`.
fn describe_load(report: &Report) -> String {
    let spec = &report.spec;
    let limit = exact_duration(spec.time_limit());
    if !spec.has_operations() {
        return format!("no operations for {limit}");
    }

    let clients = counted(spec.clients() as u64, "client", "clients");
    match spec.rate() {
        Rate::PerSecond(rate) => format!(
            "{} per second for {limit} from {clients}",
            quantity(rate, "operation", "operations")
        ),
        Rate::Max => format!("unthrottled operations for {limit} from {clients}"),
    }
}

/// Renders the table of faults. A long table is collapsed, because the diagram shows the faults too.
fn faults(faults: &[FaultRecord]) -> Html {
    if faults.is_empty() {
        return html! {};
    }

    let has_catch_up = has_catch_up(faults);
    let table = html! {
        div.scroll tabindex="0" role="region" aria-label="Faults" {
            table {
                thead {
                    tr {
                        th scope="col" { "fault" }
                        th scope="col" { "description" }
                        th.number scope="col" { "start" }
                        th.number scope="col" { "end" }
                        th.number scope="col" { "affected" }
                        @if has_catch_up { th.number scope="col" { (CATCH_UP_HEADING) } }
                    }
                }
                tbody { @for fault in faults { (fault_row(fault, has_catch_up)) } }
            }
        }
    };
    if faults.len() > MAX_OPEN_FAULTS {
        page::collapsed_section("faults", &format!("Faults ({})", faults.len()), table)
    } else {
        page::section("faults", "Faults", table)
    }
}

fn fault_row(fault: &FaultRecord, has_catch_up: bool) -> Html {
    html! {
        tr {
            th scope="row" { (safe_line(&fault.name)) }
            td {
                (safe_line(&fault.summary))
                @for note in &fault.notes { br; small { (safe_line(&note.to_string())) } }
            }
            @match fault.start {
                Some(start) => {
                    td.number { (start) }
                    td.number { (format_fault_end(fault)) }
                    td.number { (fault.describe_affected()) }
                }
                None => { td.number { "never" } td {} td {} }
            }
            @if has_catch_up { td.number { (format_catch_up(fault)) } }
        }
    }
}

/// Renders the embedded data as base64, which cannot contain markup.
fn embedded_data(data: &ReportData) -> Html {
    html! {
        script #data-run type="application/octet-stream" {
            (Html::from_already_escaped(BASE64_STANDARD.encode(&data.container)))
        }
        @for (index, block) in data.blocks.iter().enumerate() {
            script id={ "data-bodies-" (index) } type="application/octet-stream" {
                (Html::from_already_escaped(BASE64_STANDARD.encode(block)))
            }
        }
    }
}
