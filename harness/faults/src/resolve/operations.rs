//! Resolves the operations that a schedule lists.

use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::unknown;
use swelkie_protocol::units::exact_duration;

use super::Resolver;
use crate::diagnostics::{error_at, warning_at};
use crate::format::OperationTable;
use crate::plan::ScheduledOperation;

impl Resolver<'_> {
    /// Returns the operations in the order of their times, and otherwise in that of the file.
    pub(super) fn resolve_operations(
        &mut self,
        tables: &[OperationTable],
    ) -> Result<Vec<ScheduledOperation>, Diagnostic> {
        let mut operations = Vec::new();
        for table in tables {
            operations.push(ScheduledOperation {
                at: table.at.get_ref().0,
                node: self.operation_node(table)?,
                f: table.f.clone(),
                value: table.value.clone(),
            });
        }
        operations.sort_by_key(|operation| operation.at);

        let limit = self.cluster.time_limit;
        if let Some(late) = tables.iter().find(|table| table.at.get_ref().0 >= limit) {
            let limit = exact_duration(limit);
            let message = format!("operations from the time limit of {limit} on are not invoked");
            self.warn(warning_at(late.at.span(), message));
        }
        Ok(operations)
    }

    fn operation_node(&self, table: &OperationTable) -> Result<usize, Diagnostic> {
        let name = table.node.get_ref();
        let nodes = self.cluster.nodes.iter().map(|node| node.as_str());
        nodes
            .clone()
            .position(|node| node == name)
            .ok_or_else(|| error_at(table.node.span(), unknown("node", name, nodes)))
    }
}
