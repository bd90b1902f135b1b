//! Places the labels in a chart so that it is clear which point each label belongs to.

use std::ops::Range;

// Lengths in pixels. The browser chooses the font, so the width of a character is an estimate.
const CHARACTER_WIDTH: i32 = 7;
const LINE_HEIGHT: i32 = 14;

/// The most lines by which a label is moved up or down to find room.
const MAX_SHIFT: i32 = 5;

/// A position in pixels, from the left and from the top.
pub(super) type Pixel = (i32, i32);

/// The horizontal and the vertical extent of a rectangle.
pub(super) type Area = (Range<i32>, Range<i32>);

/// The position of a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// The top left corner of the text.
    pub corner: Pixel,
    /// The ends of a line from the point to the text, if the text is not level with the point.
    pub line: Option<[Pixel; 2]>,
}

/// Returns the place of each text within `bounds`, or `None` if it is empty or has no room.
///
/// A text avoids what is `taken`. It is `gap` away from its own point, and twice that from any other.
pub(super) fn place(
    anchors: &[(&str, Pixel)],
    bounds: &Area,
    gap: i32,
    mut taken: Vec<Area>,
) -> Vec<Option<Place>> {
    let clearance = 2 * gap;
    let mut places = Vec::new();
    for (index, &(text, point)) in anchors.iter().enumerate() {
        if text.is_empty() {
            places.push(None);
            continue;
        }

        let is_free = |area: &Area| {
            let is_near_other = anchors.iter().enumerate().any(|(other, &(_, (x, y)))| {
                let around = (x - clearance..x + clearance, y - clearance..y + clearance);
                other != index && overlaps(area, &around)
            });
            contains(bounds, area)
                && !is_near_other
                && !taken.iter().any(|other| overlaps(area, other))
        };

        let width = CHARACTER_WIDTH * text.chars().count() as i32;
        let found = options(point, width, gap)
            .into_iter()
            .find(|(area, _)| is_free(area));
        places.push(found.map(|(area, line)| {
            let corner = (area.0.start, area.1.start);
            taken.push(area);
            Place { corner, line }
        }));
    }
    places
}

/// Returns the areas that a text of this `width` could take, the nearest first. An area that is not
/// level with the point comes with the line that connects the two.
fn options((x, y): Pixel, width: i32, gap: i32) -> Vec<(Area, Option<[Pixel; 2]>)> {
    let mut options = Vec::new();
    let shifts = (1..=MAX_SHIFT).flat_map(|lines| [lines, -lines]);
    for shift in [0].into_iter().chain(shifts) {
        let middle = y + shift * LINE_HEIGHT;
        let rows = middle - LINE_HEIGHT / 2..middle + LINE_HEIGHT / 2;
        for (edge, left) in [(x + gap, x + gap), (x - gap, x - gap - width)] {
            let line = (shift != 0).then_some([(x, y), (edge, middle)]);
            options.push(((left..left + width, rows.clone()), line));
        }
    }
    options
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

    fn corners(anchors: &[(&str, Pixel)]) -> Vec<Option<Pixel>> {
        let places = place(anchors, &(0..100, 0..100), 8, Vec::new());
        places
            .iter()
            .map(|place| Some(place.as_ref()?.corner))
            .collect()
    }

    #[test]
    fn label_avoids_the_edge_and_other_points() {
        assert_eq!(corners(&[("ab", (40, 50))]), [Some((48, 43))]);
        assert_eq!(corners(&[("ab", (95, 50))]), [Some((73, 43))]);
        // On the right, the first label would end just before the second point.
        assert_eq!(
            corners(&[("ab", (40, 50)), ("cd", (70, 50))]),
            [Some((18, 43)), Some((78, 43))]
        );
        assert_eq!(corners(&[("much too long for it", (50, 50))]), [None]);
    }

    #[test]
    fn label_avoids_the_line_of_a_limit() {
        let places = place(
            &[("ab", (40, 50))],
            &(0..100, 0..100),
            8,
            vec![(0..100, 48..52)],
        );
        assert_eq!(places[0].unwrap().corner, (48, 57));
    }

    #[test]
    fn labels_of_crowded_points_move_away_and_get_a_line() {
        let places = place(&[("ab", (95, 50)); 2], &(0..100, 0..100), 8, Vec::new());
        let lines: Vec<[Pixel; 2]> = places
            .iter()
            .filter_map(|place| place.as_ref()?.line)
            .collect();
        assert_eq!(lines, [[(95, 50), (87, 78)], [(95, 50), (87, 22)]]);
    }
}
