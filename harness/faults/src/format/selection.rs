//! The keys that select nodes or links.

use std::collections::BTreeMap;

use super::values::{OneOrMany, Spanned};
use crate::keyword::Keyword;

/// A name or a keyword such as `"majority"`, or a list of names.
pub type NameList = OneOrMany<String>;

/// The names on each side of a partition.
pub type Sides = Vec<Vec<Spanned<String>>>;

/// The value of `grudge`.
pub type SendersByReceiver = BTreeMap<Spanned<String>, Spanned<NameList>>;

impl NameList {
    /// Returns the keyword, if the value is a single string such as `majority` or `all`. A string
    /// in a list is always a name.
    pub(crate) fn keyword(&self) -> Option<Keyword> {
        match self {
            NameList::One(text) => Keyword::parse(text),
            NameList::List(_) => None,
        }
    }
}

/// The unresolved targets of a fault. Each variant corresponds to the keys of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum Selection {
    /// All links between nodes, which is the default if no key selects anything.
    AllLinks,
    /// Nodes, or their links.
    Targets(Spanned<NameList>),
    /// The links between two sets, in both directions.
    Between(Spanned<NameList>, Spanned<NameList>),
    /// The links from one set to another. A missing set stands for all other nodes.
    FromTo(Option<Spanned<NameList>>, Option<Spanned<NameList>>),
    /// The links between different sides.
    Sides(Spanned<Sides>),
    /// For each recipient, the links from the listed senders.
    Grudge(SendersByReceiver),
}

impl Selection {
    /// Selects nodes or their links, like the key `targets`.
    pub fn targets(names: impl Into<NameList>) -> Selection {
        Selection::Targets(Spanned::from(names.into()))
    }

    /// Selects the links between two sets in both directions, like the key `between`.
    pub fn between(near: impl Into<NameList>, far: impl Into<NameList>) -> Selection {
        Selection::Between(Spanned::from(near.into()), Spanned::from(far.into()))
    }

    /// Selects the links from one set to another, like the keys `from` and `to`.
    pub fn directed(from: impl Into<NameList>, to: impl Into<NameList>) -> Selection {
        Selection::FromTo(
            Some(Spanned::from(from.into())),
            Some(Spanned::from(to.into())),
        )
    }

    /// Returns the names and keywords in those places where a dynamic name is valid.
    pub(crate) fn names(&self) -> Vec<Spanned<String>> {
        match self {
            Selection::AllLinks | Selection::Grudge(_) => Vec::new(),
            Selection::Targets(names) => names.to_list(),
            Selection::Between(left, right) => [left.to_list(), right.to_list()].concat(),
            Selection::FromTo(from, to) => {
                from.iter().chain(to).flat_map(Spanned::to_list).collect()
            }
            Selection::Sides(sides) => sides.get_ref().concat(),
        }
    }

    /// Returns `true` if the selection contains a keyword for a random choice. `all` does not
    /// count, because it always selects the same nodes.
    pub(crate) fn is_random(&self) -> bool {
        match self {
            Selection::AllLinks | Selection::Sides(_) => false,
            Selection::Targets(names) => is_random_choice(names),
            Selection::Between(left, right) => is_random_choice(left) || is_random_choice(right),
            Selection::FromTo(from, to) => from.iter().chain(to).any(is_random_choice),
            Selection::Grudge(grudge) => grudge.values().any(is_random_choice),
        }
    }
}

fn is_random_choice(names: &Spanned<NameList>) -> bool {
    names
        .get_ref()
        .keyword()
        .is_some_and(|keyword| keyword != Keyword::All)
}

/// The keys that select nodes or links, which `[[fault]]` and `[[network.link]]` share. Unlike a
/// [`Selection`], they may conflict.
#[derive(Default)]
pub(crate) struct Selector {
    pub targets: Option<Spanned<NameList>>,
    pub between: Option<Spanned<Vec<Spanned<NameList>>>>,
    pub from: Option<Spanned<NameList>>,
    pub to: Option<Spanned<NameList>>,
    pub sides: Option<Spanned<Sides>>,
    pub grudge: Option<Spanned<SendersByReceiver>>,
}

impl From<Selection> for Selector {
    fn from(selection: Selection) -> Selector {
        let mut selector = Selector::default();
        match selection {
            Selection::AllLinks => {}
            Selection::Targets(targets) => selector.targets = Some(targets),
            Selection::Between(near, far) => selector.between = Some(vec![near, far].into()),
            Selection::FromTo(from, to) => {
                selector.from = from;
                selector.to = to;
            }
            Selection::Sides(sides) => selector.sides = Some(sides),
            Selection::Grudge(grudge) => selector.grudge = Some(grudge.into()),
        }
        selector
    }
}
