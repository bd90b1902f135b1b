//! Resolves the label options into the labels that a workload assigns to values.
//!
//! The hierarchy has a single source. A built-in node may define its own, in which case conflicting
//! flags are rejected. For other nodes, the flags define it.

use std::fmt;

use swelkie_nodes::registry;
use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::{NodeId, Sensitivity};
use swelkie_workloads::labels::Labels;
use swelkie_workloads::registry::propagates;

use crate::options::{LabelChoice, Target, UsageError};

impl LabelChoice {
    /// Returns the labels for the workload, or `None` if values are not labeled.
    ///
    /// # Errors
    /// Returns an error if the workload does not disseminate values, or if the hierarchy is
    /// unused, invalid, or different from the built-in node's.
    pub fn resolve(
        &self,
        workload: &str,
        target: &Target,
        members: &[NodeId],
    ) -> Result<Option<Labels>, UsageError> {
        let has_shape = self.team_size.is_some() || self.branching.is_some();
        if self.sensitivities.is_empty() && has_shape {
            return Err(UsageError::HierarchyWithoutSensitivities);
        }
        if self.priorities.is_empty() && self.sensitivities.is_empty() {
            return Ok(None);
        }
        if !propagates(workload) {
            return Err(UsageError::LabelsUnsupported(workload.to_owned()));
        }
        Ok(Some(Labels {
            priorities: self.priorities.clone(),
            sensitivities: self.sensitivities.clone(),
            shape: self.shape(target)?,
            members: members.to_vec(),
        }))
    }

    fn shape(&self, target: &Target) -> Result<HierarchyShape, UsageError> {
        let builtin_shape = match target {
            Target::Builtin(spec) => registry::hierarchy_shape(spec),
            Target::Binary(_) => None,
        };
        let base = builtin_shape.unwrap_or_default();
        let team = self.team_size.unwrap_or(base.team);
        let branching = self.branching.unwrap_or(base.branching);
        let shape = HierarchyShape::new(team, branching)
            .map_err(|error| UsageError::invalid("--branching", error))?;
        if builtin_shape.is_some() && base != shape {
            return Err(UsageError::HierarchyMismatch {
                team,
                branching,
                node: target.to_string(),
                node_shape: base,
            });
        }
        Ok(shape)
    }
}

/// Formats labels for a summary, such as
/// `priority bulk, urgent; sensitivity team, everyone (3 nodes per team, 3 teams per department)`.
pub(crate) struct DisplayLabels<'a>(pub &'a Labels);

impl fmt::Display for DisplayLabels<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Labels {
            priorities,
            sensitivities,
            shape,
            ..
        } = self.0;
        let mut parts = Vec::new();
        if !priorities.is_empty() {
            let names: Vec<_> = priorities
                .iter()
                .map(|priority| priority.as_str())
                .collect();
            parts.push(format!("priority {}", names.join(", ")));
        }
        if !sensitivities.is_empty() {
            let names: Vec<_> = sensitivities.iter().map(Sensitivity::to_string).collect();
            parts.push(format!(
                "sensitivity {} ({} nodes per team, {} teams per department)",
                names.join(", "),
                shape.team,
                shape.branching
            ));
        }
        f.write_str(&parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Priority;

    use super::*;

    fn choice() -> LabelChoice {
        LabelChoice {
            priorities: vec![Priority::Urgent],
            sensitivities: vec![Sensitivity::Team, Sensitivity::Level(3)],
            ..LabelChoice::default()
        }
    }

    fn resolve(
        choice: &LabelChoice,
        workload: &str,
        spec: &str,
    ) -> Result<Option<Labels>, UsageError> {
        choice.resolve(workload, &Target::Builtin(spec.to_owned()), &["n0".into()])
    }

    #[test]
    fn values_are_unlabeled_by_default() {
        let labels = resolve(&LabelChoice::default(), "echo", "echo");
        assert!(matches!(labels, Ok(None)));
    }

    #[test]
    fn labels_are_summarized() {
        let labels = resolve(&choice(), "broadcast", "flood").unwrap().unwrap();
        assert_eq!(
            DisplayLabels(&labels).to_string(),
            "priority urgent; sensitivity team, 3 (3 nodes per team, 3 teams per department)"
        );
    }

    #[test]
    fn hierarchy_comes_from_node_or_flags() {
        let shape = |choice: &LabelChoice, workload, spec| {
            let shape = resolve(choice, workload, spec).unwrap().unwrap().shape;
            (shape.team, shape.branching)
        };
        assert_eq!(shape(&choice(), "broadcast", "flood"), (3, 3));
        assert_eq!(shape(&choice(), "g-set", "leader:team=5"), (5, 3));
        let flags = LabelChoice {
            team_size: Some(5),
            ..choice()
        };
        assert_eq!(shape(&flags, "broadcast", "flood"), (5, 3));
        assert_eq!(shape(&flags, "broadcast", "leader:team=5"), (5, 3));
        assert!(matches!(
            resolve(&flags, "broadcast", "leader"),
            Err(UsageError::HierarchyMismatch { .. })
        ));
    }

    #[test]
    fn invalid_label_options_are_rejected() {
        assert!(matches!(
            resolve(&choice(), "echo", "echo"),
            Err(UsageError::LabelsUnsupported(workload)) if workload == "echo"
        ));
        let unused_hierarchy = LabelChoice {
            branching: Some(1),
            ..LabelChoice::default()
        };
        assert!(matches!(
            resolve(&unused_hierarchy, "broadcast", "flood"),
            Err(UsageError::HierarchyWithoutSensitivities)
        ));
        let unary_tree = LabelChoice {
            branching: Some(1),
            ..choice()
        };
        assert!(matches!(
            resolve(&unary_tree, "broadcast", "flood"),
            Err(UsageError::InvalidValue { option, .. }) if option == "--branching"
        ));
    }
}
