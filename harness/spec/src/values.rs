//! The types of option values that no other crate defines.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use swelkie_checkers::transactions::Model;
use swelkie_faults::ScheduleSpec;
use swelkie_network::LatencyShape;
use swelkie_protocol::units::exact_duration;
use swelkie_workloads::topology::Shape;

use crate::input::InputFile;

/// A program or a directory for some nodes, or for all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePath {
    /// The names of nodes and [roles](Role). If there are none, the path is for every node that has no
    /// path of its own.
    pub nodes: Vec<String>,
    /// A path or, for a program, a name to look up in `PATH`.
    pub path: PathBuf,
}

impl NodePath {
    /// Creates the path for all nodes.
    #[must_use]
    pub fn new(path: impl Into<PathBuf>) -> NodePath {
        NodePath {
            nodes: Vec::new(),
            path: path.into(),
        }
    }

    /// Returns the value of the flag: `PATH` or `NODES=PATH`.
    #[must_use]
    #[doc(hidden)]
    pub fn to_argument(&self) -> OsString {
        if !self.nodes.is_empty() {
            let mut assignment = OsString::from(format!("{}=", self.nodes.join(",")));
            assignment.push(&self.path);
            return assignment;
        }

        let bytes = self.path.as_os_str().as_encoded_bytes();
        let looks_like_assignment = bytes.iter().find(|byte| b"/=".contains(byte)) == Some(&b'=');
        if looks_like_assignment {
            Path::new(".").join(&self.path).into()
        } else {
            self.path.clone().into()
        }
    }
}

/// A named group of nodes. It is displayed as in `web=web1,web2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    /// The name, which other options and fault schedules can use in place of the nodes.
    pub name: String,
    /// The names of the nodes.
    pub nodes: Vec<String>,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}={}", self.name, self.nodes.join(","))
    }
}

/// A variable in the environment of the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    /// The name.
    pub name: OsString,
    /// The value, or `None` to pass on the value that the variable has in Swelkie's own
    /// environment. That value is never stored.
    pub value: Option<OsString>,
}

impl Variable {
    /// Creates a variable that has this value.
    pub fn new(name: impl Into<OsString>, value: impl Into<OsString>) -> Variable {
        Variable {
            name: name.into(),
            value: Some(value.into()),
        }
    }
}

/// Node names that were read from a file.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeList {
    /// The file, which has one name per line.
    pub file: InputFile,
    /// The names.
    pub names: Vec<String>,
}

/// The number of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concurrency {
    /// A total number of clients.
    Clients(usize),
    /// A number of clients for each node that receives client operations.
    PerNode(usize),
}

impl fmt::Display for Concurrency {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Concurrency::Clients(count) => write!(f, "{count}"),
            Concurrency::PerNode(count) => write!(f, "{count}n"),
        }
    }
}

/// The source of the neighbor graph.
#[derive(Clone, Debug, PartialEq)]
pub enum TopologyChoice {
    /// A generated shape, such as a grid.
    Shape(Shape),
    /// A JSON file: `{"n0": ["n1"], …}`.
    File(InputFile),
    /// The contents of such a file.
    Json(String),
}

impl From<Shape> for TopologyChoice {
    fn from(shape: Shape) -> TopologyChoice {
        TopologyChoice::Shape(shape)
    }
}

impl fmt::Display for TopologyChoice {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            TopologyChoice::Shape(shape) => shape.fmt(f),
            TopologyChoice::File(file) => write!(f, "{}", file.path().display()),
            TopologyChoice::Json(_) => f.write_str("custom"),
        }
    }
}

/// The source of the fault schedule.
#[derive(Clone, Debug, PartialEq)]
pub enum Faults {
    /// A TOML file.
    File(InputFile),
    /// A schedule in memory.
    Schedule(Box<ScheduleSpec>),
}

impl From<InputFile> for Faults {
    fn from(file: InputFile) -> Faults {
        Faults::File(file)
    }
}

impl From<ScheduleSpec> for Faults {
    fn from(schedule: ScheduleSpec) -> Faults {
        Faults::Schedule(Box::new(schedule))
    }
}

/// The distribution of a latency whose mean is a separate option.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum LatencyDistribution {
    /// A shape with all of its parameters.
    Exact(LatencyShape),
    /// A normal distribution whose standard deviation is a quarter of the mean.
    Normal,
    /// A lognormal distribution whose standard deviation is a quarter of the mean.
    LogNormal,
}

#[doc(hidden)]
impl LatencyDistribution {
    /// Returns the shape of a latency with this `mean`.
    #[must_use]
    pub fn shape(self, mean: Duration) -> LatencyShape {
        match self {
            LatencyDistribution::Exact(shape) => shape,
            LatencyDistribution::Normal => LatencyShape::Normal { sd: mean / 4 },
            LatencyDistribution::LogNormal => LatencyShape::LogNormal { sd: mean / 4 },
        }
    }
}

impl fmt::Display for LatencyDistribution {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.shape(Duration::ZERO).name())?;
        match self {
            LatencyDistribution::Exact(
                LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd },
            ) => write!(f, "(sd={})", exact_duration(*sd)),
            LatencyDistribution::Exact(LatencyShape::Pareto { alpha })
                if *alpha != LatencyShape::DEFAULT_ALPHA =>
            {
                write!(f, "(alpha={alpha})")
            }
            _ => Ok(()),
        }
    }
}

/// A consistency model to check.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ModelName {
    /// The model that `lin-kv` always checks. For counters and sets, it forbids stale reads.
    Linearizable,
    /// An isolation level.
    Transactional(Model),
}

#[doc(hidden)]
impl ModelName {
    /// Returns the isolation level, or `None` for linearizability.
    #[must_use]
    pub fn isolation_level(self) -> Option<Model> {
        match self {
            ModelName::Linearizable => None,
            ModelName::Transactional(model) => Some(model),
        }
    }
}

impl fmt::Display for ModelName {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            ModelName::Linearizable => f.write_str("linearizable"),
            ModelName::Transactional(model) => f.write_str(model.name()),
        }
    }
}

/// The retention policy for a run's records: history, messages, node logs and HTML report.
///
/// `results.json` and `faults.toml` are always kept, so that the run can be listed and reproduced.
///
/// A simulation whose records may be discarded buffers them in memory, up to a limit, to avoid
/// writing files only to delete them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// Keep the records of every run.
    #[default]
    All,
    /// Keep the records of runs that are not valid, or in which a thread of a node has died.
    Failed,
    /// Keep no records.
    None,
}

/// The format in which `--trace` writes its profile of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceFormat {
    /// `flame.svg`: a flame graph of the time spent by all nodes.
    Flame,
}
