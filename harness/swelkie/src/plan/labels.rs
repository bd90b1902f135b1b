//! Resolves `--priorities` and `--sensitivities` into the labels that a workload assigns to the
//! values that it broadcasts.
//!
//! A sensitivity says which nodes may see a value, such as only one team. The workload and the
//! nodes must therefore agree on the hierarchy of teams. If a built-in node defines its own
//! hierarchy, conflicting flags are rejected. For other nodes, the flags define the hierarchy.

use std::fmt;

use itertools::Itertools as _;
use swelkie_nodes::registry::hierarchy_shape;
use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::{NodeId, Priority, Sensitivity};
use swelkie_spec::{Key, RunSpec, UsageError};
use swelkie_workloads::labels::Labels;

/// Returns the labels for the workload, or `None` if values are not labeled.
///
/// # Errors
/// Returns an error if the workload does not disseminate values, or if the hierarchy is unused,
/// invalid, or different from the built-in node's.
pub(super) fn resolve(spec: &RunSpec, members: &[NodeId]) -> Result<Option<Labels>, UsageError> {
    let priorities = spec.priorities.clone().unwrap_or_default();
    let sensitivities = spec.sensitivities.clone().unwrap_or_default();
    let has_shape = spec.team_size.is_some() || spec.branching.is_some();
    if sensitivities.is_empty() && has_shape {
        return Err(UsageError::HierarchyWithoutSensitivities);
    }
    if priorities.is_empty() && sensitivities.is_empty() {
        return Ok(None);
    }
    if !spec.workload_properties().propagates {
        return Err(UsageError::LabelsUnsupported(spec.workload().to_owned()));
    }
    Ok(Some(Labels {
        priorities,
        sensitivities,
        shape: shape(spec)?,
        members: members.to_vec(),
    }))
}

fn shape(spec: &RunSpec) -> Result<HierarchyShape, UsageError> {
    let node_shape = spec.builtin.as_deref().and_then(hierarchy_shape);
    let default = node_shape.unwrap_or_default();
    let team = spec.team_size.unwrap_or(default.team);
    let branching = spec.branching.unwrap_or(default.branching);
    let shape = HierarchyShape::new(team, branching)
        .map_err(|error| UsageError::invalid(Key::Branching, error))?;

    match node_shape {
        Some(node_shape) if node_shape != shape => Err(UsageError::HierarchyMismatch {
            team,
            branching,
            node: spec.target(),
            node_shape,
        }),
        _ => Ok(shape),
    }
}

/// The labels from which a workload chooses at random for each value. Two runs can be compared only
/// if they have equal labels.
///
/// They are displayed as in
/// `priority bulk, urgent; sensitivity team, everyone (3 nodes per team, 3 teams per department)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueLabels {
    priorities: Vec<Priority>,
    sensitivities: Vec<Sensitivity>,
    /// The hierarchy, or `None` if no sensitivity refers to it.
    shape: Option<HierarchyShape>,
}

impl ValueLabels {
    pub(super) fn new(labels: &Labels) -> ValueLabels {
        ValueLabels {
            priorities: labels.priorities.clone(),
            sensitivities: labels.sensitivities.clone(),
            shape: (!labels.sensitivities.is_empty()).then_some(labels.shape),
        }
    }
}

impl fmt::Display for ValueLabels {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.priorities.is_empty() {
            let mut names = self.priorities.iter().map(|priority| priority.as_str());
            parts.push(format!("priority {}", names.join(", ")));
        }
        if let Some(shape) = self.shape {
            parts.push(format!(
                "sensitivity {} ({} nodes per team, {} teams per department)",
                self.sensitivities.iter().join(", "),
                shape.team,
                shape.branching
            ));
        }
        f.write_str(&parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labeled(workload: &str, node: &str) -> RunSpec {
        RunSpec {
            priorities: Some(vec![Priority::Urgent]),
            sensitivities: Some(vec![Sensitivity::Team, Sensitivity::Level(3)]),
            ..RunSpec::builder(workload).builtin(node).build()
        }
    }

    fn labels(spec: &RunSpec) -> Result<Option<Labels>, UsageError> {
        resolve(spec, &["n0".into()])
    }

    fn hierarchy(spec: &RunSpec) -> (u32, u32) {
        let shape = labels(spec).unwrap().unwrap().shape;
        (shape.team, shape.branching)
    }

    #[test]
    fn values_are_unlabeled_by_default() {
        let spec = RunSpec::builder("echo").builtin("echo").build();
        assert!(matches!(labels(&spec), Ok(None)));
    }

    #[test]
    fn labels_are_summarized() {
        let labels = labels(&labeled("broadcast", "flood")).unwrap().unwrap();
        assert_eq!(
            ValueLabels::new(&labels).to_string(),
            "priority urgent; sensitivity team, 3 (3 nodes per team, 3 teams per department)"
        );
    }

    #[test]
    fn hierarchy_comes_from_node_or_flags() {
        assert_eq!(hierarchy(&labeled("broadcast", "flood")), (3, 3));
        assert_eq!(hierarchy(&labeled("g-set", "leader:team=5")), (5, 3));

        let teams_of_five = |node| RunSpec {
            team_size: Some(5),
            ..labeled("broadcast", node)
        };
        assert_eq!(hierarchy(&teams_of_five("flood")), (5, 3));
        assert_eq!(hierarchy(&teams_of_five("leader:team=5")), (5, 3));
        assert!(matches!(
            labels(&teams_of_five("leader")),
            Err(UsageError::HierarchyMismatch { .. })
        ));
    }

    #[test]
    fn invalid_label_options_are_rejected() {
        assert!(matches!(
            labels(&labeled("echo", "echo")),
            Err(UsageError::LabelsUnsupported(workload)) if workload == "echo"
        ));

        let mut unary_tree = labeled("broadcast", "flood");
        unary_tree.branching = Some(1);
        assert_eq!(labels(&unary_tree).unwrap_err().keys(), [Key::Branching]);

        unary_tree.sensitivities = None;
        assert!(matches!(
            labels(&unary_tree),
            Err(UsageError::HierarchyWithoutSensitivities)
        ));
    }
}
