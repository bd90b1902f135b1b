//! Works out how a built-in node responds to options such as `--topology` and `--priorities`, and
//! warns about the options that the node ignores.

use swelkie_nodes::registry::{ParsedSpec, Registry, TopologyUse};
use swelkie_protocol::text::counted;
use swelkie_spec::{Key, RunSpec, TopologyChoice};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::topology::Shape;

use super::{build_topology, unused_option};

/// Returns the built-in node to run, with its parameters. If the user has named a topology other
/// than the complete graph, a node whose `TopologyUse` is `WhenNamed` gets `among=neighbors`,
/// unless its parameters already set `among`.
pub(super) fn resolve_node(spec: &RunSpec, registry: &Registry) -> Option<String> {
    let node = spec.builtin.as_ref()?;
    if spec.is_set(Key::Topology) && has_sparse_topology(spec) {
        Some(registry.for_named_topology(node))
    } else {
        Some(node.clone())
    }
}

fn parse_node(spec: &RunSpec, registry: &Registry) -> Option<ParsedSpec> {
    registry.parse(&resolve_node(spec, registry)?).ok()
}

/// Returns `true` if the run has a topology other than the complete graph, whether by default or by
/// the user's choice.
fn has_sparse_topology(spec: &RunSpec) -> bool {
    // The complete graph does not count. All nodes are neighbors in it, so it makes no difference
    // whether a node follows it.
    !matches!(
        spec.topology(),
        None | Some(TopologyChoice::Shape(Shape::Total))
    )
}

/// Returns `true` if the run's built-in node ignores the topology, which may be the default one.
pub(crate) fn ignores_topology(spec: &RunSpec, registry: &Registry) -> bool {
    has_sparse_topology(spec)
        && parse_node(spec, registry).is_some_and(|node| node.follows_topology() == Some(false))
}

/// Returns the options that the user has set, and that the built-in node ignores.
pub(crate) fn ignored_options(spec: &RunSpec, registry: &Registry) -> Vec<Key> {
    let mut keys = Vec::new();
    if spec.is_set(Key::Topology) && ignores_topology(spec, registry) {
        keys.push(Key::Topology);
    }

    let has_priorities = spec.priorities.as_ref().is_some_and(|all| !all.is_empty());
    let node = parse_node(spec, registry);
    if has_priorities && node.is_some_and(|node| node.entry.ignores_priorities) {
        keys.push(Key::Priorities);
    }
    keys
}

/// Returns a warning if the built-in node is set to sample at least as many peers as any node has,
/// so that it always picks all of them.
pub(crate) fn describe_saturated_sample(spec: &RunSpec, registry: &Registry) -> Option<String> {
    let node = parse_node(spec, registry)?;
    let others = super::node_ids(spec).len() - 1;
    let peers = most_peers(spec, &node)?;

    let parameter = node.saturated_parameter(peers as u32)?;
    let remedy = match node.saturated_parameter(others as u32) {
        Some(_) if !has_sparse_topology(spec) || ignores_topology(spec, registry) => "add nodes",
        Some(_) => "add nodes and use --topology total",
        None => "use --topology total",
    };
    Some(format!(
        "`{parameter}` has no effect, because a node has at most {} and picks all; lower it, or {remedy}",
        counted(peers as u64, "peer", "peers")
    ))
}

/// Returns a fanout that leaves out some peers, if the fanout of the built-in node would pick all.
#[must_use]
pub fn sampling_fanout(spec: &RunSpec, registry: &Registry) -> Option<usize> {
    let node = parse_node(spec, registry)?;
    let peers = most_peers(spec, &node)?;
    node.saturated_parameter(peers as u32)?;
    // One less than all would not do, because a node already skips the peer that sent the value.
    (peers > 1).then_some(peers / 2)
}

/// Returns the largest number of peers among which any instance of `node` chooses.
fn most_peers(spec: &RunSpec, node: &ParsedSpec) -> Option<usize> {
    let names = super::node_ids(spec);
    if !node.follows_topology()? {
        return Some(names.len() - 1);
    }
    let topology = build_topology(spec, &names).ok()??;
    (0..names.len())
        .map(|index| topology.neighbors(index).len())
        .max()
}

/// Returns a warning for each of the [`ignored_options`].
pub(super) fn warnings(spec: &RunSpec, registry: &Registry) -> Vec<Warning> {
    let Some(ParsedSpec { entry, .. }) = parse_node(spec, registry) else {
        return Vec::new();
    };

    let mut warnings = Vec::new();
    for key in ignored_options(spec, registry) {
        let behavior = match (key, entry.topology) {
            (Key::Priorities, _) => "treats all priorities alike",
            (_, TopologyUse::Never) => "chooses its own peers",
            _ => "follows it only with among=neighbors",
        };
        let reason = format!("`{}` {behavior}", entry.name);
        warnings.push(unused_option(WarningKind::Option, key, &reason));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Priority;

    use super::*;
    use crate::plan::Plan;

    fn on(topology: Shape, node: &str) -> RunSpec {
        let builder = RunSpec::builder("broadcast").builtin(node).sim(true);
        builder.topology(topology).build()
    }

    #[test]
    fn saturated_sample_is_not_told_to_use_the_topology_that_it_has() {
        let advice = |shape| {
            describe_saturated_sample(
                &on(shape, "sample:fanout=99,among=neighbors"),
                &Registry::new(),
            )
            .unwrap()
        };
        assert!(advice(Shape::Total).ends_with("or add nodes"));
        assert!(advice(Shape::Line).ends_with("or add nodes and use --topology total"));
    }

    fn planned_node(spec: &RunSpec) -> String {
        Plan::new(spec).unwrap().spec().target()
    }

    fn warning_texts(spec: &RunSpec) -> Vec<String> {
        let plan = Plan::new(spec).unwrap();
        plan.warnings().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn probabilistic_strategy_follows_only_a_named_topology() {
        let mut spec = on(Shape::Grid, "sample:share=63%");
        assert_eq!(planned_node(&spec), "sample:share=63%,among=neighbors");
        assert_eq!(warning_texts(&spec), [""; 0]);
        assert!(!ignores_topology(&spec, &Registry::new()));

        assert_eq!(planned_node(&on(Shape::Total, "sample")), "sample");

        spec.topology = None;
        assert_eq!(planned_node(&spec), "sample:share=63%");
        assert_eq!(warning_texts(&spec), [""; 0]);
        assert!(ignores_topology(&spec, &Registry::new()));
    }

    #[test]
    fn ignored_topology_gets_a_warning() {
        for (node, reason) in [
            ("hub", "`hub` chooses its own peers"),
            ("bloom", "`bloom` follows it only with among=neighbors"),
            (
                "sample:among=others",
                "`sample` follows it only with among=neighbors",
            ),
        ] {
            let spec = on(Shape::Line, node);
            assert_eq!(planned_node(&spec), node);
            let expected = format!("--topology has no effect, because {reason}");
            assert_eq!(warning_texts(&spec), [expected]);
            assert_eq!(warning_texts(&on(Shape::Total, node)), [""; 0]);
        }
    }

    #[test]
    fn sample_of_all_neighbors_is_recognized() {
        for (topology, node, is_saturated) in [
            (Shape::Grid, "sample", true),
            (Shape::Grid, "sample:share=76%", true),
            (Shape::Grid, "hop-limit:fanout=7", true),
            (Shape::Total, "sample:fanout=24", true),
            (Shape::Total, "sample:fanout=7", false),
            (Shape::Grid, "sample:fanout=3", false),
            (Shape::Grid, "sample:fanout=7,among=others", false),
            (Shape::Grid, "sample:share=75%", false),
            (Shape::Grid, "sample:probability=90%", false),
            (Shape::Grid, "hop-limit", false),
            (Shape::Grid, "flood", false),
        ] {
            let spec = RunSpec {
                node_count: Some(25),
                ..on(topology, node)
            };
            let text = describe_saturated_sample(&spec, &Registry::new());
            assert_eq!(text.is_some(), is_saturated, "{node}");
        }
    }

    #[test]
    fn ignored_priorities_get_a_warning() {
        let with_priorities = |node| RunSpec {
            priorities: Some(vec![Priority::Urgent, Priority::Bulk]),
            ..on(Shape::Total, node)
        };
        assert_eq!(
            warning_texts(&with_priorities("flood")),
            ["--priorities has no effect, because `flood` treats all priorities alike"]
        );
        assert_eq!(warning_texts(&with_priorities("leader")), [""; 0]);
    }
}
