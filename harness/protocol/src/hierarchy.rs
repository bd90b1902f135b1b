//! Partitions the cluster into a tree of teams and departments, for hierarchical broadcast.
//!
//! Members are numbered in the order of `node_ids` in `init`. Level 0 has one unit per member. A
//! unit of level 1 (a team) has `team` consecutive members. A unit of level 2 (a department) or
//! higher has `branching` consecutive units of the level below. The top level has a single unit.
//! Member `i` is therefore in unit `⌊i / (team · branching^(level − 1))⌋` of a level. The last
//! unit of a level may be smaller than the others.
//!
//! ```text
//!   level 3  (everyone)   n0 ──────────────────────────── n9 ──────── …    team=3,
//!   level 2  departments  n0 ─────── n3 ─────── n6        n9 ─ n12 ─ n15   branching=3
//!   level 1  teams        n0 n1 n2   n3 n4 n5   n6 n7 n8  …
//! ```
//!
//! The leader of a unit is its first live member, so it also leads the lower units that contain it.
//!
//! The audience of a value is the unit that contains the value's origin, at the level given by the
//! value's [`Sensitivity`]. Every member of the audience can compute the audience without knowing
//! the origin, because it is also the member's own unit at that level.

use std::ops::Range;

use crate::{Peer, Sensitivity};

/// The team size and branching factor of a [`Hierarchy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HierarchyShape {
    /// Number of members per team. At least 1.
    pub team: u32,
    /// Number of units per unit of the next higher level. At least 2.
    pub branching: u32,
}

impl Default for HierarchyShape {
    fn default() -> HierarchyShape {
        HierarchyShape {
            team: 3,
            branching: 3,
        }
    }
}

/// The assignment of cluster members to units. See the [module documentation](self).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hierarchy {
    shape: HierarchyShape,
    members: u32,
}

/// A range of consecutive members that share a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unit {
    /// 0 for a single member, 1 for a team, 2 for a department, and so on.
    pub level: u8,
    /// Index of the first member.
    pub first: u32,
    /// Index one past the last member.
    pub end: u32,
}

/// An error from [`HierarchyShape::new`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShapeError {
    /// The team size is zero.
    #[error("a team needs at least one member")]
    EmptyTeam,
    /// The branching factor is less than 2.
    #[error("the branching factor must be at least 2, found {0}")]
    Branching(u32),
}

impl HierarchyShape {
    /// Creates a shape of any depth.
    ///
    /// # Errors
    /// Returns an error if no unit would ever contain all members.
    pub fn new(team: u32, branching: u32) -> Result<HierarchyShape, ShapeError> {
        if team == 0 {
            return Err(ShapeError::EmptyTeam);
        }
        if branching < 2 {
            return Err(ShapeError::Branching(branching));
        }
        Ok(HierarchyShape { team, branching })
    }

    /// Returns the number of members in a full unit of `level`.
    fn unit_size(self, level: u8) -> u64 {
        if level == 0 {
            return 1;
        }
        let teams = u64::from(self.branching).saturating_pow(u32::from(level - 1));
        teams.saturating_mul(u64::from(self.team))
    }
}

impl Hierarchy {
    /// Creates a hierarchy of `members` members.
    #[must_use]
    pub fn new(shape: HierarchyShape, members: u32) -> Hierarchy {
        Hierarchy { shape, members }
    }

    /// Returns the lowest level at which one unit contains all members. At least 1.
    #[must_use]
    pub fn depth(&self) -> u8 {
        (1..u8::MAX)
            .find(|&level| self.shape.unit_size(level) >= u64::from(self.members))
            .unwrap_or(u8::MAX)
    }

    /// Returns the unit of `level` that contains `member`. Above the top level, it contains all members.
    #[must_use]
    pub fn unit(&self, member: Peer, level: u8) -> Unit {
        let unit_size = self.shape.unit_size(level);
        let first = u64::from(member.0) / unit_size * unit_size;
        let end = first.saturating_add(unit_size).min(u64::from(self.members));
        Unit {
            level,
            first: first as u32,
            end: end as u32,
        }
    }

    /// Returns the units one level below `unit` that it consists of, in order.
    pub fn children(&self, unit: Unit) -> impl Iterator<Item = Unit> + use<> {
        let hierarchy = *self;
        let level = unit.level.saturating_sub(1);
        let mut next = unit.first;
        std::iter::from_fn(move || {
            if next >= unit.end {
                return None;
            }
            let child = hierarchy.unit(Peer(next), level);
            next = child.end;
            Some(child)
        })
    }

    /// Returns the level of the audience of a value with this sensitivity.
    #[must_use]
    pub fn audience_level(&self, sensitivity: Sensitivity) -> u8 {
        sensitivity.level().clamp(1, self.depth())
    }

    /// Returns the members that must receive a value broadcast by `origin`.
    #[must_use]
    pub fn audience(&self, origin: Peer, sensitivity: Sensitivity) -> Unit {
        self.unit(origin, self.audience_level(sensitivity))
    }
}

impl Unit {
    /// Returns the members, in the order in which they take over as leader.
    pub fn members(self) -> impl Iterator<Item = Peer> {
        self.range().map(Peer)
    }

    /// Returns the indices of the members.
    #[must_use]
    pub fn range(self) -> Range<u32> {
        self.first..self.end
    }

    /// Returns `true` if `member` belongs to this unit.
    #[must_use]
    pub fn contains(self, member: Peer) -> bool {
        self.range().contains(&member.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hierarchy(team: u32, branching: u32, members: u32) -> Hierarchy {
        Hierarchy::new(HierarchyShape::new(team, branching).unwrap(), members)
    }

    #[test]
    fn consecutive_members_form_units() {
        let hierarchy = hierarchy(3, 3, 25);
        assert_eq!(hierarchy.depth(), 3);
        let unit = |member, level| hierarchy.unit(Peer(member), level).range();
        assert_eq!(unit(4, 0), 4..5);
        assert_eq!(unit(4, 1), 3..6);
        assert_eq!(unit(4, 2), 0..9);
        assert_eq!(unit(24, 1), 24..25, "the last team has one member");
        assert_eq!(unit(24, 2), 18..25);
        assert_eq!(unit(24, 3), 0..25);
        let children = hierarchy.children(hierarchy.unit(Peer(20), 2));
        let children: Vec<_> = children.map(Unit::range).collect();
        assert_eq!(children, [18..21, 21..24, 24..25]);
    }

    #[test]
    fn depth_is_lowest_level_with_one_unit() {
        for (team, branching) in [(1, 2), (2, 2), (3, 3), (5, 2), (4, 7), (100, 100)] {
            for members in (1..200).chain([100_000, u32::MAX]) {
                let hierarchy = hierarchy(team, branching, members);
                let depth = hierarchy.depth();
                let all = hierarchy.unit(Peer(members / 2), depth);
                assert_eq!((all.first, all.end), (0, members), "{hierarchy:?}");
                if depth > 1 {
                    assert!(hierarchy.unit(Peer(0), depth - 1).end < members);
                }
            }
        }
    }

    #[test]
    fn children_partition_their_parent() {
        for (team, branching, members) in [(3, 3, 25), (1, 2, 17), (4, 2, 30)] {
            let hierarchy = hierarchy(team, branching, members);
            for level in 0..=hierarchy.depth() {
                for member in 0..members {
                    let unit = hierarchy.unit(Peer(member), level);
                    assert!(unit.contains(Peer(member)));
                    if level > 0 {
                        let children = hierarchy.children(unit);
                        let child_members: Vec<Peer> = children.flat_map(Unit::members).collect();
                        assert_eq!(child_members, unit.members().collect::<Vec<_>>());
                    }
                }
            }
        }
    }

    #[test]
    fn members_agree_on_the_audience() {
        let hierarchy = hierarchy(3, 2, 40);
        let sensitivities = [
            Sensitivity::Team,
            Sensitivity::Department,
            Sensitivity::Level(3),
            Sensitivity::Level(200),
            Sensitivity::Everyone,
        ];
        for sensitivity in sensitivities {
            for origin in (0..40).map(Peer) {
                let audience = hierarchy.audience(origin, sensitivity);
                for member in audience.members() {
                    assert_eq!(hierarchy.audience(member, sensitivity), audience);
                }
            }
        }
        assert_eq!(hierarchy.audience(Peer(7), Sensitivity::Team).range(), 6..9);
        let everyone = hierarchy.audience(Peer(7), Sensitivity::Everyone);
        assert_eq!(everyone.range(), 0..40);
    }

    #[test]
    fn rejects_degenerate_shapes() {
        assert_eq!(HierarchyShape::new(0, 3).err(), Some(ShapeError::EmptyTeam));
        assert_eq!(
            HierarchyShape::new(3, 1).err(),
            Some(ShapeError::Branching(1))
        );
    }
}
