//! The order of lists that people read.
//!
//! The standard sort is compiled anew for each type and each closure, a tenth of a second of every
//! fresh build. These lists are short, so one sort of their places serves them all.

use std::cmp::Ordering;

/// Stable sorting where its speed does not matter. See the module.
pub trait Arrange<T> {
    /// As [`slice::sort_by`].
    fn arrange_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn arrange_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.arrange_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> Arrange<T> for [T] {
    fn arrange_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let mut places = places(self.len(), &|one, other| compare(&self[one], &self[other]));
        for at in 0..self.len() {
            while places[at] != at {
                let to = places[at];
                self.swap(at, to);
                places.swap(at, to);
            }
        }
    }
}

/// Makes a `BTreeMap` or a `BTreeSet` without a sort, of which each `collect` has its own.
pub trait InsertAll: IntoIterator + Sized {
    /// As [`Iterator::collect`].
    fn insert_all<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: IntoIterator> InsertAll for I {}

/// Where each of so many items belongs.
fn places(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|&one, &other| compare(one, other));
    let mut places = vec![0; count];
    for (place, item) in order.into_iter().enumerate() {
        places[item] = place;
    }
    places
}

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn the_order_is_that_of_the_standard_sort_also_among_equals(mut items: Vec<u8>) {
        let mut sorted = items.clone();
        sorted.sort_by_key(|item| item % 7);
        items.arrange_by_key(|item| item % 7);
        assert_eq!(items, sorted);
    }
}
