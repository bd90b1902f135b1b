//! Tests of the endpoints that each way of naming nodes selects.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_network::{Endpoint, EndpointSet};

use super::*;

/// Returns the two sides of the first link condition, trigger or fault in `plan`.
fn two_sides(plan: &Plan) -> [EndpointSet; 2] {
    let links = if let Some(condition) = plan.network.permanent.first() {
        &condition.links
    } else {
        let fault = &plan.schedule.faults[0];
        if let Some(trigger) = fault.reactive.triggers().next() {
            return [&trigger.from, &trigger.to].map(|side| side.clone().unwrap().fixed);
        }
        match (&fault.reactive.targets, &fault.action) {
            (Some(targets), _) => return [0, 1].map(|side| targets.sets()[side].fixed.clone()),
            (None, Action::Link { links, .. }) => links,
            _ => panic!("expected a fault on links: {fault:?}"),
        }
    };
    let (Links::Both(from, to) | Links::Between { from, to }) = links.clone() else {
        panic!("expected two sides: {links:?}");
    };
    [from, to]
}

/// Returns the distinct summaries of a partition with this `selector`, over many seeds.
fn partitions(selector: &str, nodes: usize) -> Vec<String> {
    let text = format!("[[fault]]\nkind = 'partition'\n{selector}");
    let mut summaries = BTreeSet::new();
    for seed in 0..50 {
        let plan = plan_with(&text, &cluster(nodes), seed);
        assert_eq!(plan.warnings, []);
        summaries.insert(plan.schedule.faults[0].summary.replace("partition ", ""));
    }
    summaries.into_iter().collect()
}

#[test]
fn single_random_side_leaves_a_node_for_the_other() {
    for key in ["from", "to"] {
        let text = format!("fault = [{{ kind = 'slow', delay = '1s', {key} = 'random' }}]");
        for seed in 0..20 {
            assert_eq!(plan_with(&text, &cluster(3), seed).warnings, []);
        }
    }
}

#[test]
fn random_side_avoids_the_other_side() {
    let schedules = [
        "fault = [{ kind = 'partition', between = [LEFT, RIGHT] }]",
        "fault = [{ kind = 'slow', delay = '1s', between = [LEFT, RIGHT] }]",
        "fault = [{ kind = 'one-way', from = LEFT, to = RIGHT }]",
        "fault = [{ kind = 'hold', on = { sent = {}, from = LEFT, to = RIGHT } }]",
        "fault = [{ kind = 'hold', until = { sent = {}, from = LEFT, to = RIGHT } }]",
        "fault = [{ kind = 'hold', between = [LEFT, RIGHT] }, { kind = 'kill', targets = 'hold-1' }]",
        "network.link = [{ loss = '1%', between = [LEFT, RIGHT] }]",
    ];
    let cluster = cluster(5);
    for (left, right, sizes) in [
        ("'one'", "'one'", [1..=1, 1..=1]),
        ("'n0'", "'majority'", [1..=1, 3..=3]),
        ("'minority'", "['n0', 'n1']", [2..=2, 2..=2]),
        ("'minority-third'", "'majority'", [1..=1, 3..=3]),
        ("'majority'", "'majority'", [3..=3, 2..=2]),
        ("'random'", "'majority'", [1..=2, 3..=3]),
        ("'random'", "'random'", [1..=4, 1..=4]),
    ] {
        for schedule in schedules {
            let text = schedule.replace("LEFT", left).replace("RIGHT", right);
            for seed in 0..15 {
                let sides = two_sides(&plan_with(&text, &cluster, seed));
                assert!(!sides[0].intersects(&sides[1]), "{text}");
                for (side, size) in sides.iter().zip(&sizes) {
                    assert!(size.contains(&cluster.nodes_in(side).len()), "{text}");
                }
            }
        }
    }
}

#[test]
fn random_side_can_be_any_other_node() {
    assert_eq!(partitions("between = ['one', 'one']", 3).len(), 6);
    assert_eq!(partitions("between = ['one', 'nodes']", 3).len(), 3);
    assert_eq!(
        partitions("between = ['one', 'n1']", 3),
        ["n0 | n1", "n2 | n1"]
    );
    assert_eq!(
        partitions("grudge = { n1 = 'one' }", 3),
        ["n0 → n1", "n2 → n1"]
    );
    assert_eq!(
        partitions("between = ['one', 'lin-kv']", 1),
        ["n0 | lin-kv"]
    );
}

#[test]
fn random_side_of_a_dynamic_name_survives_saving_and_restriction() {
    let text = "fault = [{ kind = 'hold', between = ['one', ['busiest', 'n4', 'lin-kv']] }]";
    let small = cluster(3);
    let plan = plan(text).restrict(&cluster(5), &small);
    assert_eq!(
        plan.schedule.faults[0].summary,
        "hold between one and busiest lin-kv"
    );

    let saved = to_toml(&plan.schedule, &plan.network, &small, "", |_| None);
    assert_eq!(
        plan_with(&saved, &small, 99).schedule,
        with_names(&plan.schedule)
    );
}

#[test]
fn link_from_a_node_to_itself_is_no_link() {
    for selector in [
        "between = ['n0', 'n0']",
        "from = 'n0', to = 'n0'",
        "grudge = { n0 = 'n0' }",
    ] {
        let plan = plan(&format!("fault = [{{ kind = 'hold', {selector} }}]"));
        assert_eq!(plan.warnings[0].message(), "no links are selected");
    }

    let cluster = cluster(5);
    let plan = plan("fault = [{ kind = 'hold', between = ['busiest', 'n0'] }]");
    let binding = plan.schedule.faults[0].bind(&cluster, |_| cluster.node_set(&[0]));
    assert_eq!(binding.unwrap_err(), NoLinks::OneSide.into());
}

#[test]
fn single_node_has_no_links() {
    let text = "network.loss = '1%'
        fault = [
            { kind = 'slow', delay = '1s' },
            { kind = 'slow', delay = '1s', targets = 'one' },
            { kind = 'slow', delay = '1s', targets = 'sender', on = { log = 'x' } },
        ]";
    let cluster = cluster(1);
    let plan = plan_with(text, &cluster, 1);
    assert_eq!(plan.warnings.len(), 2);
    for fault in &plan.schedule.faults {
        let binding = fault.bind(&cluster, |_| cluster.all_nodes());
        assert_eq!(binding.unwrap_err(), NoLinks::SingleNode.into());
    }
}

#[test]
fn fixed_names_select_their_endpoints() {
    let cluster = cluster(3);
    let roles = BTreeMap::from([("storage".to_owned(), vec![1, 2])]);
    for (names, expected) in [
        ("'n1'", "n1"),
        ("'seq-kv'", "seq-kv"),
        ("'nodes'", "n0 n1 n2"),
        ("'all'", "n0 n1 n2"),
        ("'services'", "lin-kv seq-kv"),
        ("'clients'", "clients"),
        ("'storage'", "n1 n2"),
        ("['mixed', 'lin-kv']", "n1 n2 lin-kv clients"),
        // A group takes precedence over a built-in dynamic name.
        ("'busiest'", "n2"),
    ] {
        let text = format!(
            "groups = {{ mixed = ['storage', 'clients'], busiest = ['n2'] }}
             fault = [{{ kind = 'slow', delay = '1s', from = {names}, to = 'n0' }}]"
        );
        let spec = parse("faults.toml", &text).unwrap();
        let plan = resolve_with(&spec, &RandomOptions::default(), &cluster, &roles, Seed(1));
        let [senders, _] = two_sides(&plan.unwrap());
        assert_eq!(cluster.names_in(&senders).join(" "), expected);
    }
}

#[test]
fn dynamic_names_select_what_the_run_looks_up() {
    let cluster = cluster(5);
    let leader = Reference::LastSent {
        group: "leader".to_owned(),
        pattern: Pattern::of_type("append"),
    };
    for (name, expected) in [
        ("sender", Reference::Sender),
        ("receiver", Reference::Receiver),
        ("busiest", Reference::Busiest),
        ("corruption-victim", Reference::Victim),
        ("leader", leader),
        ("kill-1", Reference::Fault("kill-1".to_owned())),
    ] {
        let plan = plan(&format!(
            "groups.leader = {{ last-sent = {{ type = 'append' }} }}
             fault = [
                {{ kind = 'pause', targets = '{name}', on = {{ sent = {{}} }} }},
                {{ kind = 'kill', targets = 'n0' }},
             ]"
        ));
        let fault = &plan.schedule.faults[0];
        let found = fault.bind(&cluster, |_| cluster.node_set(&[3]));
        assert_eq!(found.unwrap().summary, "pause n3");

        let missing = fault.bind(&cluster, |_| cluster.empty_set());
        assert_eq!(missing.unwrap_err(), BindError::EmptyName(expected));
    }
}

#[test]
fn name_of_a_fault_stands_for_its_first_side() {
    let cluster = cluster(5);
    for selector in [
        "targets = 'n2'",
        "between = ['n2', 'n0']",
        "sides = [['n2'], ['n0']]",
        "from = 'n2', to = 'n0'",
        "to = 'n2'",
    ] {
        let plan = plan(&format!(
            "fault = [{{ kind = 'hold', {selector} }}, {{ kind = 'kill', targets = 'hold-1' }}]"
        ));
        let binding = plan.schedule.faults[0].bind(&cluster, |_| cluster.empty_set());
        assert_eq!(cluster.names_in(&binding.unwrap().targets), ["n2"]);
    }
}

#[test]
fn clients_can_be_on_a_side_of_a_partition() {
    let client = Endpoint(9);
    for selector in [
        "sides = [['n0', 'clients'], ['n1']]",
        "targets = ['n0', 'clients']",
    ] {
        let plan = plan(&format!("fault = [{{ kind = 'partition', {selector} }}]"));
        let Action::Link { links, .. } = &plan.schedule.faults[0].action else {
            panic!("expected a fault on links");
        };
        assert!(links.contains(client, Endpoint(1)) && links.contains(Endpoint(1), client));
        assert!(!links.contains(client, Endpoint(0)));
    }
}

#[test]
fn change_of_membership_names_one_known_node() {
    let schedule = |node| {
        format!("[[fault]]\nkind = 'operator'\nrequest = {{ type = 'add-node', node = {node} }}")
    };
    let plan = plan(&schedule("'n4'"));
    let request = plan.schedule.faults[0].scope.request.as_ref().unwrap();
    assert_eq!(request.subject(), Some("n4"));
    assert_eq!(plan.restrict(&cluster(5), &cluster(4)).schedule.faults, []);

    for (node, expected) in [
        ("['n4']", "the name of one node"),
        ("4", "the name of one node"),
        ("'n9'", "unknown node `n9`"),
    ] {
        let error = error(&schedule(node)).to_line();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn restriction_keeps_operations_that_have_a_node_and_start_in_time() {
    let text = "operation = [
        { at = '1s', node = 'n0', f = 'read' },
        { at = '1s', node = 'n2', f = 'read' },
        { at = '2s', node = 'n3', f = 'read' },
    ]";
    let mut small = cluster(5);
    small.nodes.remove(0);
    small.time_limit = Duration::from_secs(2);

    let operations = plan(text).restrict(&cluster(5), &small).schedule.operations;
    let nodes: Vec<&str> = operations
        .iter()
        .map(|each| small.name(each.node))
        .collect();
    assert_eq!(nodes, ["n2"]);
    assert!(error(&text.replace("n3", "n9")).message().contains("n9"));
}

/// Returns the nodes of each process fault in a schedule.
fn process_targets(text: &str) -> Vec<Vec<usize>> {
    let faults = plan(text).schedule.faults.into_iter();
    faults
        .map(|fault| match fault.action {
            Action::Process { nodes, .. } => nodes,
            other => panic!("{other:?}"),
        })
        .collect()
}

#[test]
fn next_takes_the_nodes_in_turn_unless_it_is_a_name() {
    let fault = "fault = [{ kind = 'restart', targets = 'next', every = '1s', times = 7 }]";
    assert_eq!(process_targets(fault), [[0], [1], [2], [3], [4], [0], [1]]);

    let with_group = format!("groups = {{ next = ['n3'] }}\n{fault}");
    assert_eq!(process_targets(&with_group), [[3]; 7]);

    for (keys, expected) in [
        ("kind = 'kill', targets = 'next'", "starts only once"),
        (
            "kind = 'restart', targets = ['next'], every = '1s'",
            "not valid here",
        ),
        (
            "kind = 'one-way', from = 'next', for = '1s', every = '1s'",
            "not valid here",
        ),
    ] {
        let error = error(&format!("fault = [{{ {keys} }}]")).to_line();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn partitions_with_a_quadratic_cost_are_limited() {
    let has_ring = |text: &str, nodes: usize| {
        let faults = plan_with(text, &cluster(nodes), 7).schedule.faults;
        assert!(faults.len() > 10);
        faults.iter().any(|fault| !fault.scope.links.is_empty())
    };
    let random = "[random]\nkinds = ['partition']\ninterval = '1s'";
    assert!(has_ring(random, 100));
    assert!(!has_ring(random, 101));
    assert!(has_ring(
        &format!("{random}\ntargets = ['majorities-ring']"),
        101
    ));

    let each_node = |part: fn(usize) -> String| (0..1001).map(part).collect::<Vec<_>>().join(",");
    for selector in [
        "targets = 'majorities-ring'".to_owned(),
        format!("sides = [{}]", each_node(|node| format!("['n{node}']"))),
        format!(
            "grudge = {{ {} }}",
            each_node(|node| format!("n{node} = 'nodes'"))
        ),
    ] {
        let file = parse(
            "faults.toml",
            &format!("[[fault]]\nkind = 'partition'\n{selector}"),
        );
        let error = resolve(&file.unwrap(), &cluster(1001), Seed(7)).unwrap_err();
        assert!(error.message().contains("the limit is 1000"), "{error}");
    }
}
