//! Tests of the resolution of names, keywords, groups and times.

use super::*;
use swelkie_network::{Endpoint, EndpointSet, LinkFault};

/// Returns the `(src, dest)` pairs in `links` among the first `n` endpoints.
fn link_pairs(links: &Links, n: u32) -> Vec<(u32, u32)> {
    let pairs = (0..n).flat_map(|src| (0..n).map(move |dest| (src, dest)));
    pairs
        .filter(|&(src, dest)| links.contains(Endpoint(src), Endpoint(dest)))
        .collect()
}

fn only_links(plan: &Plan) -> &Links {
    match &plan.schedule.faults[..] {
        [
            Fault {
                action: Action::Link { links, .. },
                ..
            },
        ] => links,
        other => panic!("expected one fault on links: {other:#?}"),
    }
}

fn killed(plan: &Plan) -> Vec<Vec<usize>> {
    let nodes = |fault: &Fault| match &fault.action {
        Action::Process {
            nodes,
            fault: ProcessFault::Kill,
            ..
        } => nodes.clone(),
        other => panic!("expected a kill: {other:?}"),
    };
    plan.schedule.faults.iter().map(nodes).collect()
}

fn summaries(plan: &Plan) -> Vec<&str> {
    plan.schedule
        .faults
        .iter()
        .map(|fault| &fault.summary[..])
        .collect()
}

#[test]
fn every_kind_resolves_with_summary() {
    let plan = plan(
        r#"
        fault = [
          { kind = "partition", at = "1s", for = "2s", sides = [["n0"], ["n1", "n2"], ["n3"]] },
          { kind = "one-way", at = "2s", from = "n0" },
          { kind = "hold", at = "3s", targets = ["n0"] },
          { kind = "loss", at = "4s", probability = "25%" },
          { kind = "duplicate", at = "5s", probability = "12.5%", targets = "n4" },
          { kind = "reorder", at = "6s", probability = "5%", delay = "50ms exponential", between = ["n0", "n1"] },
          { kind = "latency", at = "7s", latency = "300ms normal sd=20ms", from = ["n0"], to = ["n1"] },
          { kind = "slow", at = "8s", delay = "70ms", targets = ["n2", "n3"] },
          { kind = "bandwidth", at = "9s", bandwidth = "64KiB/s" },
          { kind = "kill", at = "10s", targets = ["n3", "n1"], forever = true },
          { kind = "stop", at = "11s", targets = "n2" },
          { kind = "pause", at = "12s", targets = "all" },
          { kind = "restart", at = "13s", targets = ["n0"] },
          { kind = "partition", at = "14s", between = ["clients", "n0"] },
          { kind = "loss", at = "15s", probability = "100%", between = ["lin-kv", "nodes"] },
          { kind = "partition", at = "16s", grudge = { n0 = ["n1", "n2"], n3 = "n0" } },
        ]"#,
    );
    assert_eq!(plan.warnings, []);
    assert_eq!(
        summaries(&plan),
        [
            "partition n0 | n1 n2 | n3",
            "partition n0 → n1 n2 n3 n4",
            "hold n0 | n1 n2 n3 n4",
            "loss 25% between nodes",
            "duplicate 12.5% around n4",
            "reorder 5% by 50ms exponential between n0 and n1",
            "latency 300ms normal sd=20ms n0 → n1",
            "slow by 70ms around n2 n3",
            "bandwidth 65.536kB/s between nodes",
            "kill n1 n3 forever",
            "stop n2",
            "pause n0 n1 n2 n3 n4",
            "restart n0",
            "partition clients | n0",
            "loss 100% between lin-kv and all nodes",
            "partition n1 n2 → n0, n0 → n3",
        ]
    );
}

#[test]
fn partition_isolates_targets_from_other_nodes() {
    let plan = plan(r#"fault = [{ kind = "partition", at = "1s", targets = ["n0", "n3"] }]"#);
    let links = only_links(&plan);
    for (src, dest) in (0..9).flat_map(|src| (0..9).map(move |dest| (src, dest))) {
        let side = |endpoint: u32| endpoint < 5 && (endpoint == 0 || endpoint == 3);
        let is_blocked = src < 5 && dest < 5 && side(src) != side(dest);
        assert_eq!(
            links.contains(Endpoint(src), Endpoint(dest)),
            is_blocked,
            "{src} → {dest}"
        );
    }
}

#[test]
fn one_way_blocks_one_direction() {
    let plan = plan(r#"fault = [{ kind = "one-way", at = "1s", to = ["n1"] }]"#);
    assert_eq!(
        link_pairs(only_links(&plan), 7),
        [(0, 1), (2, 1), (3, 1), (4, 1)]
    );
}

#[test]
fn named_clients_and_services_are_affected() {
    let plan = plan(
        r#"fault = [{ kind = "loss", at = "1s", probability = "1%", between = ["n0", ["clients", "lin-kv"]] }]"#,
    );
    let links = only_links(&plan);
    let affected = |src, dest| links.contains(Endpoint(src), Endpoint(dest));
    assert!(affected(0, 5) && affected(5, 0), "lin-kv is endpoint 5");
    assert!(
        affected(0, 7) && affected(99, 0),
        "clients are endpoints 7 and up"
    );
    assert!(!affected(0, 6) && !affected(0, 1) && !affected(1, 7));
}

#[test]
fn slow_includes_links_between_targets() {
    let plan =
        plan(r#"fault = [{ kind = "slow", at = "1s", delay = "1s", targets = ["n0", "n1"] }]"#);
    let slow = link_pairs(only_links(&plan), 5);
    assert!(slow.contains(&(0, 1)) && slow.contains(&(4, 0)) && !slow.contains(&(2, 3)));
}

#[test]
fn times_limits_the_repeats_of_every() {
    let repeated = |times: u32| {
        plan(&format!(
            "fault = [{{ kind = 'partition', targets = 'n0', for = '1s', every = '20s', times = {times} }}]"
        ))
    };
    let starts = |plan: &Plan| -> Vec<u64> {
        let faults = plan.schedule.faults.iter();
        faults.map(|fault| fault.at.as_secs()).collect()
    };

    assert_eq!(starts(&repeated(2)), [0, 20]);
    assert_eq!(repeated(3).warnings, []);

    let too_many = repeated(4);
    assert_eq!(starts(&too_many), [0, 20, 40]);
    assert!(warnings(&too_many)[0].contains("only 3 of 4 times"));

    let alone = error("fault = [{ kind = 'restart', targets = 'n0', times = 2 }]");
    assert_eq!(alone.message(), "`times` requires `every`");
}

#[test]
fn cycle_is_found_behind_a_chain_that_leads_into_it() {
    let faults = [("a", "b"), ("b", "c"), ("c", "b")]
        .map(|(name, after)| format!("{{ kind = 'reset', name = '{name}', after = '{after}' }}"));
    let error = error(&format!("fault = [{}]", faults.join(",")));
    assert_eq!(error.label(), Some("b after c after b"));
}

#[test]
fn drifts_add_up_across_the_branches_of_a_chain_but_not_along_it() {
    let schedule = |predecessor_of_c: &str| {
        let clock = "kind = 'clock', targets = 'n0', drift = '-60%', for = '1s'";
        format!(
            "fault = [{{ {clock}, name = 'a' }}, {{ kind = 'reset', name = 'gap', after = 'a' }},
                      {{ {clock}, name = 'b', after = 'gap' }},
                      {{ {clock}, name = 'c', after = '{predecessor_of_c}' }}]"
        )
    };
    assert_eq!(plan(&schedule("b")).schedule.faults.len(), 4);
    assert!(error(&schedule("a")).message().contains("b and c"));
}

#[test]
fn every_repeats_with_new_targets() {
    let plan = plan(
        r#"fault = [{ kind = "kill", at = "5s", for = "1s", every = "10s", targets = "one" }]"#,
    );
    let times: Vec<u64> = plan
        .schedule
        .faults
        .iter()
        .map(|fault| fault.at.as_secs())
        .collect();
    assert_eq!(times, [5, 15, 25, 35, 45, 55]);
    let names: Vec<&str> = plan
        .schedule
        .faults
        .iter()
        .map(|fault| &fault.name[..])
        .collect();
    assert_eq!(names[..2], ["kill-1.1", "kill-1.2"]);
    let mut nodes = killed(&plan);
    nodes.dedup();
    assert!(nodes.len() > 1, "always the same node: {nodes:?}");
}

#[test]
fn occurrence_at_time_limit_is_skipped() {
    let plan = plan(r#"fault = [{ kind = "restart", at = "0s", every = "20s", targets = "one" }]"#);
    assert_eq!(plan.schedule.faults.len(), 3);
}

#[test]
fn groups_can_be_mixed_with_names() {
    let plan = plan(
        r#"
        [groups]
        left = ["n0", "n1"]
        [[fault]]
        kind = "kill"
        at = "1s"
        targets = ["left", "n4"]
        [[fault]]
        kind = "partition"
        at = "2s"
        targets = "left"
        "#,
    );
    assert_eq!(
        summaries(&plan),
        ["kill n0 n1 n4", "partition n0 n1 | n2 n3 n4"]
    );
}

#[test]
fn faults_sort_by_time_then_file_order() {
    let plan = plan(
        r#"fault = [
            { name = "late", kind = "kill", at = "9s", targets = "n0" },
            { name = "first", kind = "pause", at = "1s", targets = "n0" },
            { name = "second", kind = "kill", at = "1s", targets = "n0" },
        ]"#,
    );
    let names: Vec<&str> = plan
        .schedule
        .faults
        .iter()
        .map(|fault| &fault.name[..])
        .collect();
    assert_eq!(names, ["first", "second", "late"]);
}

#[test]
fn seed_determines_plan() {
    let text = r#"fault = [
        { kind = "kill", at = "1s", targets = "random" },
        { kind = "partition", at = "2s", targets = "majority" },
        { kind = "hold", at = "3s", targets = "majorities-ring" },
    ]"#;
    let plans: Vec<Plan> = (0..20)
        .map(|seed| plan_with(text, &cluster(7), seed))
        .collect();
    for (seed, plan) in plans.iter().enumerate() {
        assert_eq!(*plan, plan_with(text, &cluster(7), seed as u64));
    }
    assert!(plans.windows(2).filter(|pair| pair[0] == pair[1]).count() == 0);
}

#[test]
fn faults_of_one_kind_draw_independently() {
    let text = r#"fault = [
        { kind = "kill", at = "1s", targets = "one" },
        { kind = "kill", at = "1s", targets = "one" },
    ]"#;
    let same = (0..700).filter(|&seed| {
        let nodes = killed(&plan_with(text, &cluster(7), seed));
        nodes[0] == nodes[1]
    });
    // The probability is 1/7, so expect 100 of 700 with a standard deviation of 9.3.
    let same = same.count();
    assert!((55..145).contains(&same), "{same} of 700");
}

#[test]
fn adding_fault_preserves_others() {
    let old = r#"
        { kind = "kill", at = "1s", targets = "random" },
        { kind = "partition", at = "2s", targets = "majority" },
        { name = "mine", kind = "kill", at = "4s", targets = "random" },
    "#;
    let new = r#"{ kind = "pause", at = "0s", targets = "random" },
        { name = "other", kind = "kill", at = "1s", targets = "random" },"#;
    for seed in 0..20 {
        let before = plan_with(&format!("fault = [{old}]"), &cluster(7), seed);
        let more = format!("fault = [{new}{old}]\n[random]\nkinds = [\"kill\"]");
        let after = plan_with(&more, &cluster(7), seed);
        for fault in &before.schedule.faults {
            assert!(
                after.schedule.faults.contains(fault),
                "seed {seed}: {fault:?} in {after:#?}"
            );
        }
    }
}

#[test]
fn empty_keyword_selection_warns() {
    let text = r#"fault = [{ kind = "kill", at = "1s", targets = "minority-third" }]"#;
    let plan = plan_with(text, &cluster(3), 7);
    assert_eq!(killed(&plan), [[0usize; 0]]);
    assert_eq!(plan.schedule.faults[0].summary, "kill (none)");
    assert_eq!(
        warnings(&plan),
        [
            "faults.toml:1:48: this `kill` fault targets no nodes; `minority-third` selects 0 of 3 nodes"
        ]
    );
    for n in 1..=3 {
        let text = r#"fault = [{ kind = "partition", at = "1s", targets = "minority-third" }]"#;
        let plan = plan_with(text, &cluster(n), 7);
        assert!(link_pairs(only_links(&plan), 9).is_empty());
        assert_eq!(plan.warnings[0].message(), "no links are selected");
    }
}

#[test]
fn keywords_isolate_expected_number_of_nodes() {
    for n in 1..=9u32 {
        for (keyword, side) in [
            ("one", u32::from(n > 1)),
            ("minority-third", (n - 1) / 3),
            ("minority", (n - 1) / 2),
            ("majority", n / 2),
        ] {
            let text = format!(
                "fault = [{{ kind = \"partition\", at = \"1s\", targets = \"{keyword}\" }}]"
            );
            for seed in 0..20 {
                let plan = plan_with(&text, &cluster(n as usize), seed);
                let blocked = link_pairs(only_links(&plan), n + 5);
                let expected = 2 * side * (n - side);
                assert_eq!(
                    blocked.len(),
                    expected as usize,
                    "{keyword} of {n}, seed {seed}: {blocked:?}"
                );
            }
        }
    }
}

#[test]
fn ring_blocks_minority_of_senders() {
    let plan = plan(r#"fault = [{ kind = "partition", at = "1s", targets = "majorities-ring" }]"#);
    let blocked = link_pairs(only_links(&plan), 9);
    for node in 0..5 {
        assert_eq!(
            blocked.iter().filter(|(_, dest)| *dest == node).count(),
            2,
            "{blocked:?}"
        );
    }
}

#[test]
fn network_table_resolves_to_permanent_faults() {
    let plan = plan(
        r#"
        [network]
        latency = "100ms exponential"
        client-latency = "1ms"
        loss = "1%"
        bandwidth = "1MB/s"
        [[network.link]]
        from = "n0"
        to = "n1"
        latency = "300ms"
        slow = "5ms"
        "#,
    );
    let ms = Duration::from_millis;
    let latency = plan.network.latency.unwrap();
    let client = plan.network.client_latency.unwrap();
    assert_eq!(latency, Latency::exponential(ms(100)));
    assert_eq!(client, Latency::constant(ms(1)));
    let permanent: Vec<&str> = plan
        .network
        .permanent
        .iter()
        .map(|fault| &fault.summary[..])
        .collect();
    assert_eq!(
        permanent,
        [
            "loss 1% between nodes",
            "bandwidth 1MB/s between nodes",
            "latency 300ms n0 → n1",
            "slow by 5ms n0 → n1",
        ]
    );
    let nodes = EndpointSet::nodes(cluster(5).layout());
    assert_eq!(plan.network.permanent[0].fault, LinkFault::Loss(0.01));
    assert_eq!(
        plan.network.permanent[0].links,
        Links::Between {
            from: nodes.clone(),
            to: nodes
        }
    );
}

#[test]
fn fault_after_time_limit_warns() {
    let plan = plan("[[fault]]\nkind = \"kill\"\nat = \"2m\"\ntargets = \"one\"\n");
    assert_eq!(plan.schedule.faults.len(), 1);
    assert_eq!(
        warnings(&plan),
        [
            "faults.toml:3:6: `kill-1` would start after operations have ended; \
             the time limit is 1m; start the fault earlier, or raise --time-limit"
        ]
    );
}

#[test]
fn node_named_like_keyword_requires_list() {
    let mut cluster = cluster(3);
    cluster.nodes[1] = "one".into();
    let text = r#"fault = [{ kind = "kill", at = "1s", targets = ["one"] }]"#;
    assert_eq!(killed(&plan_with(text, &cluster, 7)), [[1]]);
    let bare_keyword = parse(
        "faults.toml",
        &text
            .replace(['[', ']'], "")
            .replace("fault = ", "fault = [")
            .replace(" }", " }]"),
    )
    .unwrap();
    let error = resolve(&bare_keyword, &cluster, Seed(7)).unwrap_err();
    assert_eq!(
        error.message(),
        "`one` is both a keyword and the name of a node"
    );
    assert_eq!(error.help(), Some(r#"write ["one"] to select the node"#));
}

#[test]
fn origin_and_kind_do_not_depend_on_the_name() {
    let plan = plan(
        r#"fault = [
            { name = "random-kill-1", kind = "pause", targets = "n0" },
            { kind = "power", targets = "n0" },
            { kind = "one-way", from = "n0" },
            { kind = "one-way", from = "busiest" },
            { kind = "partition" },
        ]"#,
    );
    let faults: Vec<_> = plan
        .schedule
        .faults
        .iter()
        .map(|fault| (fault.origin, fault.scope.action))
        .collect();
    assert_eq!(
        faults,
        [
            (Origin::Named, FaultKind::Pause),
            (Origin::Unnamed, FaultKind::Power),
            (Origin::Unnamed, FaultKind::OneWay),
            (Origin::Unnamed, FaultKind::OneWay),
            (Origin::Unnamed, FaultKind::Partition),
        ]
    );
}

#[test]
fn scope_reports_terminating_kinds() {
    for (kind, terminates) in [
        (FaultKind::Kill, true),
        (FaultKind::Power, true),
        (FaultKind::Restart, true),
        (FaultKind::Pause, false),
        (FaultKind::Clock, false),
        (FaultKind::Loss, false),
    ] {
        let scope = Scope {
            nodes: vec!["n0".to_owned()],
            ..Scope::new(kind)
        };
        assert_eq!(
            (scope.terminates("n0"), scope.terminates("n1")),
            (terminates, false),
            "{kind}"
        );
    }
}
