//! Places the labels of a chart's points so that they cover neither each other nor a point.

use std::ops::Range;

// Lengths in pixels. The browser chooses the font, so the width of a character is an estimate.
const CHARACTER_WIDTH: i32 = 7;
const LINE_HEIGHT: i32 = 14;
/// Half the side of the square that is kept free around a point.
const CLEARANCE: i32 = 7;

/// A position in pixels, from the left and from the top.
type Pixel = (i32, i32);

/// The horizontal and the vertical extent of a rectangle.
type Area = (Range<i32>, Range<i32>);

/// Returns the top left corner of each text that finds room beside its point, within `bounds`.
pub(super) fn place<'a>(anchors: &[(&'a str, Pixel)], bounds: &Area) -> Vec<(&'a str, Pixel)> {
    let mut taken: Vec<Area> = anchors
        .iter()
        .map(|&(_, (x, y))| (x - CLEARANCE..x + CLEARANCE, y - CLEARANCE..y + CLEARANCE))
        .collect();

    let mut placed = Vec::new();
    for &(text, (x, y)) in anchors {
        let width = CHARACTER_WIDTH * text.chars().count() as i32;
        let lefts = [x + CLEARANCE, x - CLEARANCE - width];
        let tops = [
            y - LINE_HEIGHT / 2,
            y - CLEARANCE - LINE_HEIGHT,
            y + CLEARANCE,
        ];

        let free = tops
            .into_iter()
            .flat_map(|top| lefts.map(|left| (left..left + width, top..top + LINE_HEIGHT)))
            .find(|area| {
                contains(bounds, area) && !taken.iter().any(|other| overlaps(area, other))
            });
        if let Some(area) = free {
            placed.push((text, (area.0.start, area.1.start)));
            taken.push(area);
        }
    }
    placed
}

fn contains((x, y): &Area, (inner_x, inner_y): &Area) -> bool {
    x.start <= inner_x.start
        && inner_x.end <= x.end
        && y.start <= inner_y.start
        && inner_y.end <= y.end
}

fn overlaps((x, y): &Area, (other_x, other_y): &Area) -> bool {
    x.start < other_x.end && other_x.start < x.end && y.start < other_y.end && other_y.start < y.end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_avoid_each_other_and_the_edge() {
        let placed = place(&[("ab", (95, 50)); 4], &(0..100, 0..100));
        assert_eq!(
            placed,
            [("ab", (74, 43)), ("ab", (74, 29)), ("ab", (74, 57))]
        );
    }
}
