//! Named topology shapes: parsing, formatting and construction.

use std::fmt;
use std::str::FromStr;

use swelkie_protocol::Rng;
use swelkie_protocol::text::{hint, short};

use super::{SizeError, Topology, TopologyError, lattice, random};

/// The maximum number of links in a shape. A random shape of this size needs about 3 GB to build.
const MAX_LINKS: usize = 30_000_000;

/// A family of connected, symmetric topologies. Written as `grid`, `tree3`,
/// `random-regular(4)` or `random-regular:4`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Shape {
    /// `line`: each node is adjacent to its predecessor and its successor.
    Line,
    /// `grid`: rows of ⌈√n⌉ nodes, of which the last may be shorter. Nodes have at most 4
    /// neighbors.
    #[default]
    Grid,
    /// `tree2`, `tree3`, `tree4`, …: a tree that is filled level by level. `tree` means `tree2`.
    Tree {
        /// The maximum number of children of a node.
        branching: usize,
    },
    /// `total`: the complete graph.
    Total,
    /// `ring`: a line whose ends are adjacent.
    Ring,
    /// `star`: the first node is adjacent to all others.
    Star,
    /// `random-regular(k)`: every node has k randomly chosen neighbors.
    RandomRegular {
        /// The number of neighbors, k. The product n·k must be even.
        degree: usize,
    },
    /// `small-world(k,p)`: a ring in which each node is adjacent to its k nearest nodes. For each
    /// of these links, a random shortcut is added with probability p (Newman & Watts, Phys. Lett. A
    /// 263, 1999). No link is removed.
    SmallWorld {
        /// The number of ring neighbors, k. Must be even.
        nearest: usize,
        /// The probability of a shortcut per ring link, p, in `0.0..=1.0`.
        shortcuts: f64,
    },
    /// `scale-free(m)`: each node links to m earlier nodes, chosen in proportion to their degree
    /// (Barabási & Albert, Science 286, 1999).
    ScaleFree {
        /// The number of links that each new node adds, m.
        links: usize,
    },
}

/// An example of each shape, for error messages.
pub(super) const EXAMPLES: [&str; 11] = [
    "line",
    "grid",
    "tree",
    "tree3",
    "tree4",
    "total",
    "ring",
    "star",
    "random-regular(4)",
    "small-world(4,0.1)",
    "scale-free(2)",
];

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Shape::Line => f.pad("line"),
            Shape::Grid => f.pad("grid"),
            Shape::Tree { branching } => write!(f, "tree{branching}"),
            Shape::Total => f.pad("total"),
            Shape::Ring => f.pad("ring"),
            Shape::Star => f.pad("star"),
            Shape::RandomRegular { degree } => write!(f, "random-regular({degree})"),
            Shape::SmallWorld { nearest, shortcuts } => {
                write!(f, "small-world({nearest},{shortcuts})")
            }
            Shape::ScaleFree { links } => write!(f, "scale-free({links})"),
        }
    }
}

impl FromStr for Shape {
    type Err = TopologyError;

    fn from_str(text: &str) -> Result<Shape, TopologyError> {
        let text = text.trim();
        let (name, arguments) = split(text)?;

        if let Some(branching) = name.strip_prefix("tree") {
            arguments.expect_none(name)?;
            return parse_tree(text, branching);
        }
        if let Some(shape) = parse_fixed(name) {
            arguments.expect_none(name)?;
            return Ok(shape);
        }

        match name {
            "random-regular" => {
                let [degree] = arguments.expect_exactly(name)?;
                let degree = positive_integer(name, degree)?;
                Ok(Shape::RandomRegular { degree })
            }
            "small-world" => parse_small_world(name, arguments),
            "scale-free" => {
                let [links] = arguments.expect_exactly(name)?;
                let links = positive_integer(name, links)?;
                Ok(Shape::ScaleFree { links })
            }
            _ => Err(unknown_shape(name)),
        }
    }
}

/// The arguments of a shape, given in parentheses or after a colon.
struct Arguments<'a>(Vec<&'a str>);

impl<'a> Arguments<'a> {
    fn expect_none(&self, name: &str) -> Result<(), TopologyError> {
        if self.0.is_empty() {
            return Ok(());
        }
        Err(TopologyError::UnexpectedArguments(short(name)))
    }

    fn expect_exactly<const N: usize>(self, name: &str) -> Result<[&'a str; N], TopologyError> {
        let count = self.0.len();
        self.0.try_into().map_err(|_| {
            let example = EXAMPLES.iter().find(|example| example.starts_with(name));
            TopologyError::ArgumentCount {
                name: name.to_owned(),
                expected: N,
                found: count,
                example: example.copied().unwrap_or(name).to_owned(),
            }
        })
    }
}

/// Splits `name(a,b)`, `name:a,b` or `name` into the name and the arguments.
fn split(text: &str) -> Result<(&str, Arguments<'_>), TopologyError> {
    let (name, list) = if let Some((name, rest)) = text.split_once('(') {
        let Some(list) = rest.strip_suffix(')') else {
            return Err(TopologyError::UnclosedParenthesis(short(text)));
        };
        (name, list)
    } else if let Some((name, list)) = text.split_once(':') {
        (name, list)
    } else {
        return Ok((text, Arguments(Vec::new())));
    };
    let arguments = list.split(',').map(str::trim).collect();
    Ok((name.trim(), Arguments(arguments)))
}

/// Returns the shape with this name, if it has no parameters.
fn parse_fixed(name: &str) -> Option<Shape> {
    match name {
        "line" => Some(Shape::Line),
        "grid" => Some(Shape::Grid),
        "total" | "complete" => Some(Shape::Total),
        "ring" => Some(Shape::Ring),
        "star" => Some(Shape::Star),
        _ => None,
    }
}

/// Parses the `suffix` that follows `tree` in `text`.
fn parse_tree(text: &str, suffix: &str) -> Result<Shape, TopologyError> {
    if suffix.is_empty() {
        return Ok(Shape::Tree { branching: 2 });
    }

    // `parse` alone would accept a plus sign.
    let is_digits = suffix.bytes().all(|byte| byte.is_ascii_digit());
    match suffix.parse() {
        Ok(branching @ 2..) if is_digits => Ok(Shape::Tree { branching }),
        _ => Err(unknown_shape(text)),
    }
}

fn parse_small_world(name: &str, arguments: Arguments) -> Result<Shape, TopologyError> {
    let [nearest_text, shortcuts_text] = arguments.expect_exactly(name)?;
    let nearest = positive_integer(name, nearest_text)?;
    let shortcuts = probability(name, shortcuts_text)?;

    if !nearest.is_multiple_of(2) {
        let expected = "an even number of ring neighbors";
        return Err(invalid_argument(name, expected, &nearest.to_string()));
    }
    Ok(Shape::SmallWorld { nearest, shortcuts })
}

fn positive_integer(name: &str, text: &str) -> Result<usize, TopologyError> {
    match text.parse() {
        Ok(number @ 1..) => Ok(number),
        _ => Err(invalid_argument(name, "a positive integer", text)),
    }
}

fn probability(name: &str, text: &str) -> Result<f64, TopologyError> {
    match text.parse() {
        Ok(number @ 0.0..=1.0) => Ok(number),
        _ => Err(invalid_argument(name, "a probability from 0 to 1", text)),
    }
}

fn invalid_argument(name: &str, expected: &'static str, found: &str) -> TopologyError {
    TopologyError::InvalidArgument {
        name: name.to_owned(),
        expected,
        found: short(found),
    }
}

fn unknown_shape(name: &str) -> TopologyError {
    let known_names = EXAMPLES
        .into_iter()
        .map(|example| example.split_once('(').map_or(example, |(known, _)| known));
    TopologyError::UnknownShape {
        name: short(name),
        hint: hint(name, known_names),
    }
}

#[doc(hidden)]
impl Shape {
    /// Builds a topology of `n` nodes. Only the random shapes use `rng`.
    ///
    /// The result is connected. `random-regular` is resampled until it is, which almost always
    /// succeeds at once for k ≥ 3. For k = 2 it is a shuffled ring.
    ///
    /// # Errors
    /// Returns an error if the shape does not exist for `n` nodes.
    pub fn build(self, n: usize, rng: &mut Rng) -> Result<Topology, TopologyError> {
        self.check_size(n)
            .map_err(|reason| TopologyError::InvalidSize {
                shape: self,
                nodes: n,
                reason,
            })?;
        self.check_links(n, MAX_LINKS)?;

        Ok(match self {
            Shape::Line => Topology::symmetric(n, (1..n).map(|node| (node - 1, node))),
            Shape::Grid => Topology::symmetric(n, lattice::grid(n)),
            Shape::Tree { branching } => Topology::symmetric(n, lattice::tree(n, branching)),
            Shape::Total => Topology::symmetric(n, lattice::clique(n)),
            Shape::Ring => Topology::symmetric(n, lattice::ring(n, 1)),
            Shape::Star => Topology::symmetric(n, (1..n).map(|node| (0, node))),
            Shape::RandomRegular { degree } => random::regular(n, degree, rng),
            Shape::SmallWorld { nearest, shortcuts } => {
                random::small_world(n, nearest, shortcuts, rng)
            }
            Shape::ScaleFree { links } => random::scale_free(n, links, rng),
        })
    }

    /// Checks the number of links that this shape has with `n` nodes, without building it. For a
    /// random shape, that number is an estimate.
    ///
    /// # Errors
    /// Returns an error if there are more than `max` links.
    pub fn check_links(self, n: usize, max: usize) -> Result<(), TopologyError> {
        let mean_degree = match self {
            Shape::Line | Shape::Tree { .. } | Shape::Ring | Shape::Star => 2,
            Shape::Grid => 4,
            Shape::Total => n,
            Shape::RandomRegular { degree } => degree,
            Shape::SmallWorld { nearest, shortcuts } => {
                (nearest as f64 * (1.0 + shortcuts)) as usize
            }
            Shape::ScaleFree { links } => links.saturating_mul(2),
        };

        let links = n.saturating_mul(mean_degree.min(n.saturating_sub(1))) / 2;
        if links > max {
            return Err(TopologyError::InvalidSize {
                shape: self,
                nodes: n,
                reason: SizeError::TooManyLinks { links, max },
            });
        }
        Ok(())
    }

    /// Checks that the shape exists for `n` nodes.
    fn check_size(self, n: usize) -> Result<(), SizeError> {
        let min_neighbors = match self {
            Shape::RandomRegular { degree } => degree,
            Shape::SmallWorld { nearest, .. } => nearest,
            Shape::ScaleFree { links } => links,
            Shape::Line
            | Shape::Grid
            | Shape::Tree { .. }
            | Shape::Total
            | Shape::Ring
            | Shape::Star => return Ok(()),
        };
        if n <= min_neighbors {
            return Err(SizeError::TooFewNodes(min_neighbors.saturating_add(1)));
        }

        match self {
            Shape::RandomRegular { degree: 1 } if n > 2 => Err(SizeError::Disconnected),
            Shape::RandomRegular { degree } if n * degree % 2 == 1 => {
                Err(SizeError::OddDegreeSum { n, degree })
            }
            _ => Ok(()),
        }
    }
}
