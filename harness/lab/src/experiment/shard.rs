//! Splits an experiment into shards that run on separate machines and are merged afterwards.
//!
//! ```text
//!   experiment ─► cells ─┬─ --shard 1/3 ─► shard-1-of-3/shard.json ─┐
//!                        ├─ --shard 2/3 ─► shard-2-of-3/shard.json ─┼─ merge ─► cells.jsonl
//!                        └─ --shard 3/3 ─► shard-3-of-3/shard.json ─┘
//! ```
//!
//! A cell (one combination of conditions) is never split, and its trials depend only on the cell.
//! The merged results are therefore identical to those of an unsharded run.

use std::cmp::Reverse;

use crate::cell::Cell;

/// Assigns each cell to one of `count` shards, and returns the index of its shard, starting at 1.
///
/// Cells are dealt out in snake order (1, 2, 3, 3, 2, 1 and so on) from the most expensive to the
/// cheapest, so that the shards take about equally long.
#[must_use]
pub fn assign(cells: &[Cell], count: usize) -> Vec<usize> {
    let mut by_cost: Vec<usize> = (0..cells.len()).collect();
    by_cost.sort_by_key(|&cell_index| {
        let cell = &cells[cell_index];
        Reverse(u64::from(cell.nodes) * u64::from(cell.broadcasts))
    });

    let mut shards = vec![1; cells.len()];
    for (rank, cell_index) in by_cost.into_iter().enumerate() {
        let offset = rank % count;
        let reversed = rank / count % 2 == 1;
        shards[cell_index] = if reversed { count - offset } else { offset + 1 };
    }
    shards
}

/// Returns the cells that belong to shard `index` of `count`, in their original order.
#[must_use]
pub fn select(cells: Vec<Cell>, index: usize, count: usize) -> Vec<Cell> {
    let shards = assign(&cells, count);
    cells
        .into_iter()
        .zip(shards)
        .filter_map(|(cell, shard)| (shard == index).then_some(cell))
        .collect()
}

#[cfg(test)]
mod tests {
    use swelkie_nodes::Registry;

    use super::*;
    use crate::experiment::Experiment;

    #[test]
    fn shards_partition_cells_and_balance_cost() {
        let text = "defaults = { strategy = \"flood\", nodes = [5, 500, 6, 600, 7, 700, 8, 800] }";
        let experiment =
            Experiment::parse("test", text, &Registry::new()).expect("the experiment is valid");
        let nodes = |index, count| -> Vec<u32> {
            let selected = select(experiment.cells.clone(), index, count);
            selected.iter().map(|cell| cell.nodes).collect()
        };
        assert_eq!(nodes(1, 2), [5, 500, 8, 800]);
        assert_eq!(nodes(2, 2), [6, 600, 7, 700]);
        assert!(nodes(9, 9).is_empty());
    }
}
