//! Recognizes Swelkie's CSV files by their columns.
//!
//! A file with a column that no release has written has been edited by the user, and no longer
//! counts as Swelkie's.

/// Returns `true` if `csv` is the start of a table of `swelkie compare --csv`.
pub(super) fn is_comparison(csv: &str) -> bool {
    const REQUIRED: [&str; 5] = ["node", "mode", "validity", "runs", "warnings"];
    const OPTIONAL: [&str; 4] = ["failed", "latency_source", "ignores_topology", "confirmed"];
    /// Each figure has three columns, such as `msgs`, `msgs_low` and `msgs_high`.
    const FIGURES: [&str; 9] = [
        "msgs",
        "median",
        "max",
        "bytes",
        "lost",
        "reached_all",
        "msgs_per_value",
        "ok_ops",
        "op_latency",
    ];

    has_columns(csv, &REQUIRED, |title| {
        let figure = title.trim_end_matches("_low").trim_end_matches("_high");
        OPTIONAL.contains(&title) || FIGURES.contains(&figure) || is_parameter(title, csv)
    })
}

/// Returns `true` if `csv` is the start of the lab's `metrics.csv`.
pub(super) fn is_metrics(csv: &str) -> bool {
    const CONDITIONS: &str = "strategy,nodes,topology,latency-ms,latency-shape,clocks,loss,immune,\
        immune-hubs,uplink,payload,faults,origin,broadcasts,every-ms,start-ms,until,idle-ms,\
        horizon-ms,round-ms,";

    // The columns in between are the parameters of the strategies, which can have any name.
    let header = header(csv);
    header.starts_with(CONDITIONS)
        && header.ends_with(",no-effect,metric,value,low,high,trials,cut-off")
}

/// Returns `true` if `csv` is the start of the lab's `thresholds.csv`, which can have a column for
/// each of the `conditions`.
pub(super) fn is_thresholds(csv: &str, conditions: &[&str]) -> bool {
    const REQUIRED: [&str; 4] = ["strategy", "parameter", "falling", "no-effect"];
    const OPTIONAL: [&str; 9] = [
        "nodes",
        "target",
        "low",
        "high",
        "reached-all",
        "messages-per-value",
        "flooding",
        "theory",
        "trials",
    ];

    has_columns(csv, &REQUIRED, |title| {
        OPTIONAL.contains(&title) || conditions.contains(&title) || is_parameter(title, csv)
    })
}

/// Returns `true` if `csv` is the start of the lab's `settings.csv`.
pub(super) fn is_settings(csv: &str) -> bool {
    const REQUIRED: [&str; 3] = ["setting", "enough", "still-spreading"];
    const OPTIONAL: [&str; 7] = [
        "nodes",
        "target",
        "reached-all",
        "messages-per-value",
        "median-ms",
        "values",
        "runs",
    ];

    has_columns(csv, &REQUIRED, |title| OPTIONAL.contains(&title))
}

/// Returns `true` if `csv` has the `required` columns, and `is_optional` accepts all its others.
fn has_columns(csv: &str, required: &[&str], is_optional: impl Fn(&str) -> bool) -> bool {
    let titles: Vec<&str> = header(csv).split(',').collect();
    required.iter().all(|title| titles.contains(title))
        && titles
            .iter()
            .all(|title| required.contains(title) || is_optional(title))
}

fn header(csv: &str) -> &str {
    csv.lines().next().unwrap_or_default()
}

/// Returns `true` if the column with this `title` holds a parameter. The first cell of a row then
/// mentions the parameter's name or its value, as in `hub:down=50ms` or `./node 50`.
fn is_parameter(title: &str, csv: &str) -> bool {
    // A title can have a prefix, as in `vary:mode` or `rumor.loss`.
    let name = title.rsplit([':', '.']).next().unwrap_or(title);
    let Some(column @ 1..) = header(csv).split(',').position(|other| other == title) else {
        return false;
    };

    // The last row may be cut off, because `csv` is only the start of the file.
    let mut reader = csv::ReaderBuilder::new()
        .flexible(true)
        .from_reader(csv.as_bytes());
    let mut has_values = false;
    for row in reader.records().flatten() {
        // An apostrophe protects a value that looks like a formula.
        let value = row.get(column).unwrap_or_default().trim_start_matches('\'');
        let is_named = !name.is_empty() && row[0].contains(&format!("{name}="));
        if !is_named && !row[0].contains(value) {
            return false;
        }
        has_values |= is_named || !value.is_empty();
    }
    has_values
}
