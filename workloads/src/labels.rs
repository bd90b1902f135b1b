//! Labeled values, which carry a priority and a restricted audience.
//!
//! A labeled value is an object instead of an integer:
//!
//! ```json
//! {"audience":["n3","n4","n5"],"id":17,"priority":"urgent","sensitivity":"team"}
//! ```
//!
//! | field | present | content |
//! |---|---|---|
//! | `id` | always | 0, 1, 2, … |
//! | `priority` | if configured | `bulk`, `normal` or `urgent` |
//! | `sensitivity` | if configured | `team`, `department`, `everyone` or a level |
//! | `audience` | unless it is all nodes | the nodes that must receive the value; no other may |
//!
//! The audience is determined by the value's origin, its sensitivity and the
//! [hierarchy](swelkie_protocol::hierarchy). It is included in the value, so a node does not need
//! to know the hierarchy. A node that computes a different audience either leaks values or loses
//! them.

use rand::RngExt;
use serde::Serialize;
use swelkie_checkers::set::Audiences;
use swelkie_protocol::hierarchy::{Hierarchy, HierarchyShape, Unit};
use swelkie_protocol::{NodeId, Peer, Priority, Sensitivity};

use crate::workload::GeneratorContext;

/// Configuration for generating labeled values. See the [module documentation](self).
#[derive(Clone, Debug)]
pub struct Labels {
    /// The priorities to sample uniformly from. If empty, values have no priority.
    pub priorities: Vec<Priority>,
    /// The sensitivities to sample uniformly from. If empty, values have no sensitivity.
    pub sensitivities: Vec<Sensitivity>,
    /// The shape of the hierarchy.
    pub shape: HierarchyShape,
    /// The ids of the nodes.
    pub members: Vec<NodeId>,
}

/// The JSON form of a labeled value.
#[derive(Serialize)]
struct LabeledValue<'a> {
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    priority: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sensitivity: Option<serde_json::Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    audience: Option<&'a [NodeId]>,
}

impl Labels {
    /// Generates and interns the value with this `id`, and records its labels in `audiences`.
    pub(crate) fn generate_value(
        &self,
        id: u64,
        cx: &mut GeneratorContext,
        audiences: &mut Audiences,
    ) -> u32 {
        let priority = sample(&self.priorities, cx);
        let sensitivity = sample(&self.sensitivities, cx);
        let audience = sensitivity.and_then(|sensitivity| self.audience(cx.node, sensitivity));

        let labeled = LabeledValue {
            id,
            priority: priority.map(Priority::as_str),
            sensitivity: sensitivity.map(sensitivity_json),
            audience: audience.map(|unit| &self.members[unit.first as usize..unit.end as usize]),
        };
        let json = serde_json::to_string(&labeled).expect("a labeled value serializes");
        let value = cx
            .values
            .intern(&json)
            .expect("a labeled value is valid JSON");

        if let Some(priority) = priority {
            audiences.classify(value, priority.as_str());
        }
        if let Some(unit) = audience {
            audiences.restrict(value, unit.range().map(|node| node as usize));
        }
        value
    }

    /// Returns the sorted names of the configured priorities, as they appear in metric names.
    pub(crate) fn classes(&self) -> Vec<&'static str> {
        let mut names: Vec<_> = self
            .priorities
            .iter()
            .map(|priority| priority.as_str())
            .collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns the nodes that may receive a value from `origin`, or `None` if that is all nodes.
    fn audience(&self, origin: usize, sensitivity: Sensitivity) -> Option<Unit> {
        let hierarchy = Hierarchy::new(self.shape, self.members.len() as u32);
        let unit = hierarchy.audience(Peer(origin as u32), sensitivity);
        (unit.range().len() < self.members.len()).then_some(unit)
    }
}

/// Returns the `id` of a labeled value, which is given as JSON.
#[must_use]
pub fn id_of(value: &str) -> Option<u64> {
    let fields: serde_json::Value = serde_json::from_str(value).ok()?;
    fields.get("id")?.as_u64()
}

/// Returns the node ids in the `audience` of a labeled value, which is given as canonical JSON.
#[must_use]
pub fn audience_of(value: &str) -> Option<Vec<String>> {
    if !value.starts_with('{') {
        return None;
    }
    let mut fields: serde_json::Value = serde_json::from_str(value).ok()?;

    // An object without a sensitivity is not a labeled value, even if it has an `audience`.
    fields.get("sensitivity")?;
    serde_json::from_value(fields["audience"].take()).ok()
}

/// Returns a level as a number, and any other sensitivity as its name.
fn sensitivity_json(sensitivity: Sensitivity) -> serde_json::Value {
    match sensitivity {
        Sensitivity::Level(level) => level.into(),
        named => named.to_string().into(),
    }
}

/// Returns a random element of `choices`, or `None` if there is none.
fn sample<T: Copy>(choices: &[T], cx: &mut GeneratorContext) -> Option<T> {
    if choices.is_empty() {
        return None;
    }
    Some(choices[cx.rng.random_range(0..choices.len())])
}
