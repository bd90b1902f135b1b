//! The errors that are reported for invalid schedules.

use insta::assert_snapshot;

use super::*;

/// Renders the error for each file.
fn errors(files: &[&str]) -> String {
    let rendered: Vec<String> = files.iter().map(|text| error(text).to_string()).collect();
    rendered.join("\n\n")
}

/// Renders the error for each `(kind, keys)`, as the only fault in a file.
fn fault_errors(faults: &[(&str, &str)]) -> String {
    let render = |(kind, keys): &(&str, &str)| {
        error(&format!("[[fault]]\nkind = '{kind}'\nat = '1s'\n{keys}\n")).to_string()
    };
    faults.iter().map(render).collect::<Vec<_>>().join("\n\n")
}

#[test]
fn invalid_syntax() {
    assert_snapshot!(errors(&[
        "[[fault]]\nkind = 'kill'\nat = 5s",
        "[[fault]]\nkind = 'kill'\nkind = 'pause'",
        "[fault]\nkind = 'kill'",
    ]));
}

#[test]
fn invalid_types() {
    assert_snapshot!(errors(&[
        "network = 'slow'",
        "groups = ['n0']",
        "[network]\nreorder = '5%'",
        "[[fault]]\nkind = 5",
        "[[fault]]\nat = true",
        "[[fault]]\ntargets = 1",
        "[[fault]]\ntargets = [['n0'], ['n1']]",
        "[[fault]]\nforever = 'yes'",
    ]));
}

#[test]
fn invalid_quantities() {
    assert_snapshot!(errors(&[
        "[[fault]]\nkind = 'kill'\nat = 5\ntargets = 'one'",
        "[network]\nloss = 25",
        "[network]\nduplicate = 0.5",
        "[[fault]]\nkind = 'loss'\nat = '5s'\nprobability = '150%'",
        "[network]\nlatency = '100ms exponentail'",
    ]));
}

#[test]
fn unknown_keys() {
    assert_snapshot!(errors(&[
        "[[faults]]\nkind = 'kill'",
        "[[fault]]\nkind = 'kill'\ntargts = 'one'",
        "[[fault]]\nkind = 'kill'\nstart = '5s'",
        "[[fault]]\nkind = 'kill'\nuntill = '9s'",
        "[network]\nlatency = '100ms'\nlatency-dist = 'exponential'",
    ]));
}

#[test]
fn unknown_kinds() {
    assert_snapshot!(errors(&[
        "[[fault]]\nkind = 'partion'\nat = '5s'",
        "[random]\nkinds = ['kill', 'pasue']",
    ]));
}

#[test]
fn missing_keys() {
    assert_snapshot!(errors(&[
        "[[fault]]\ntargets = 'one'",
        "[[fault]]\nkind = 'kill'\nat = '1s'",
        "[[fault]]\nkind = 'reorder'\nat = '1s'\nprobability = '5%'",
        "[[network.link]]\nfrom = 'n0'",
    ]));
}

#[test]
fn keys_of_other_kinds() {
    assert_snapshot!(fault_errors(&[
        ("kill", "targets = 'one'\nprobability = '5%'"),
        ("restart", "targets = 'one'\nfor = '5s'"),
        ("partition", "from = 'n0'"),
    ]));
}

#[test]
fn unknown_names() {
    assert_snapshot!(errors(&[
        "[groups]\nleft = ['n0', 'n9']",
        "[groups]\nleft = ['n0']\n[[fault]]\nkind = 'pause'\nat = '1s'\ntargets = ['lefft']",
        "[[fault]]\nkind = 'pause'\nat = '1s'\ntargets = ['n0', 'majority']",
        "[[fault]]\nkind = 'kill'\nat = '1s'\ntargets = 'majorty'",
    ]));
}

#[test]
fn invalid_selectors() {
    assert_snapshot!(fault_errors(&[
        ("kill", "targets = 'lin-kv'"),
        ("pause", "targets = ['n0', 'clients']"),
        ("hold", "between = ['n0', 'n1']\nfrom = 'n2'"),
        ("partition", "between = ['n0', 'n1', 'n2']"),
        ("partition", "between = ['majorities-ring', 'n1']"),
        ("partition", "targets = 'all'"),
    ]));
}

#[test]
fn invalid_sides() {
    assert_snapshot!(fault_errors(&[
        (
            "partition",
            "sides = [['left'], ['n2', 'n1']]\n[groups]\nleft = ['n0', 'n1']"
        ),
        ("partition", "sides = [['n0']]"),
        ("partition", "sides = [['n0'], []]"),
        ("partition", "sides = [['n0'], ['n1'], ['clients']]"),
    ]));
}

#[test]
fn invalid_timing() {
    assert_snapshot!(fault_errors(&[
        ("kill", "targets = 'one'\nfor = '0s'"),
        ("kill", "targets = 'one'\nforever = true\nfor = '5s'"),
        ("kill", "targets = 'one'\nevery = '5s'"),
        ("kill", "targets = 'one'\nevery = '0s'\nfor = '1s'"),
        ("kill", "targets = 'one'\nevery = '1us'\nfor = '1s'"),
    ]));
}

#[test]
fn invalid_fault_and_group_names() {
    let kill = "[[fault]]\nkind = 'kill'\nat = '1s'\ntargets = 'one'";
    assert_snapshot!(errors(&[
        &format!("{kill}\nname = 'a'\n{kill}\nname = 'a'"),
        &format!("{kill}\nname = \"ä\\u001b\""),
        "[groups]\none = ['n0']",
        "[groups]\nn3 = ['n0']",
    ]));
}

#[test]
fn invalid_random_faults() {
    assert_snapshot!(errors(&[
        "[random]\nkinds = []",
        "[random]\nkinds = ['kill', 'kill']",
        "[random]\nkinds = ['kill']\nloss = '5%'",
        "[random]\nkinds = ['kill']\ninterval = '0s'",
        "[random]\nkinds = ['kill']\nat = '5s'\nuntil = '5s'",
        "[random]\nkinds = ['kill']\ntargets = 'majorities-ring'",
    ]));
}

#[test]
fn underline_handles_tabs_multibyte_characters_and_long_lines() {
    let names: String = (0..300).map(|n| format!("'n{}', ", n % 5)).collect();
    assert_snapshot!(errors(&[
        "[[fault]]\n\tname = 'Bäche'; at = '1s'",
        &format!("[[fault]]\nkind = 'kill'\nat = '1s'\ntargets = [{names}'who']"),
    ]));
}

#[test]
fn control_characters_are_escaped() {
    let rendered = fault_errors(&[
        ("kill", r#"targets = ["\u001b[31m"]"#),
        ("kill", r#""\u0007" = 1"#),
    ]);
    assert!(!rendered.contains(['\u{1b}', '\u{7}']), "{rendered:?}");
}

#[test]
fn repeats_of_a_network_fault_are_limited_by_the_size_of_the_cluster() {
    let resolve_for = |kind: &str, nodes| {
        let text = format!(
            "fault = [{{ kind = '{kind}', targets = 'next', for = '5ms', every = '100ms' }}]"
        );
        resolve(
            &parse("faults.toml", &text).unwrap(),
            &cluster(nodes),
            Seed(7),
        )
    };
    assert!(resolve_for("partition", 1000).is_ok());
    assert!(resolve_for("kill", 10_000).is_ok());
    let error = resolve_for("partition", 10_000).unwrap_err().to_line();
    assert!(
        error.contains("the limit for that many nodes is 500"),
        "{error}"
    );
}
