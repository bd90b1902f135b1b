//! The written form of each kind of option value, which flags, suite files and `results.json` share.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::bank::NegativeBalances;
use swelkie_checkers::set::Duplicates;
use swelkie_engine::Rate;
use swelkie_faults::{FaultKind, ScheduleSpec};
use swelkie_network::Latency;
use swelkie_protocol::text::alternatives;
use swelkie_protocol::units::{
    Unit, exact_duration, exact_fraction, parse_failure_share, parse_size,
};
use swelkie_protocol::{Priority, Seed, Sensitivity};
use swelkie_workloads::topology;

use crate::input::InputFile;
use crate::parse::{self, ValueError};
use crate::values::{
    Concurrency, Faults, Keep, LatencyDistribution, ModelName, NodeList, NodePath, Role,
    TopologyChoice, TraceFormat, Variable,
};

/// The way in which an option is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Form {
    /// A flag without a value, or a boolean in a file.
    Switch,
    /// A string or a number.
    Single,
    /// One of these words.
    Choice(Vec<&'static str>),
    /// A flag that can be repeated, or an array in a file.
    List(Shorthand),
    /// The path of a fault schedule. A file may contain the schedule itself, as a table.
    Schedule,
}

/// A shorter way to write a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shorthand {
    /// A single value stands for a list of one.
    None,
    /// `"a,b"` means `["a", "b"]`.
    Commas,
    /// `{ a = "b" }` means `["a=b"]`.
    Table,
    /// Like `Table`, and `{ a = ["b", "c"] }` means `["a=b,c"]`.
    TableOfLists,
}

/// A value that an option does not accept.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct InvalidValue {
    /// The value, or the offending element of a list.
    pub text: String,
    /// The reason, which says what was expected.
    pub reason: ValueError,
}

/// A value, or an element of a list, that is ready to be written.
pub(crate) enum Written {
    Boolean(bool),
    Integer(u64),
    Text(OsString),
    Schedule(Box<ScheduleSpec>),
}

impl Written {
    fn display(value: &impl Display) -> Written {
        Written::Text(value.to_string().into())
    }

    /// Returns the value as a command-line argument. A schedule becomes `-`, for standard input.
    pub(crate) fn into_argument(self) -> OsString {
        match self {
            Written::Boolean(value) => value.to_string().into(),
            Written::Integer(value) => value.to_string().into(),
            Written::Text(text) => text,
            Written::Schedule(_) => "-".into(),
        }
    }
}

/// The conversions between the values of an option and their written form.
pub(crate) trait Syntax {
    type Value;

    fn form(&self) -> Form;

    /// Parses the elements of a list. Other options take the last of `texts`.
    fn parse(&self, texts: &[OsString]) -> Result<Self::Value, InvalidValue>;

    /// Returns one element, or one per element of a list.
    fn write(&self, value: &Self::Value) -> Vec<Written>;

    /// Rejects a value that [`Syntax::parse`] would not return.
    fn check(&self, value: &Self::Value) -> Result<(), InvalidValue>;
}

/// The syntax of a single value.
pub(crate) struct Scalar<T> {
    form: fn() -> Form,
    parse: fn(&OsStr) -> Result<T, ValueError>,
    write: fn(&T) -> Written,
    check: fn(&T) -> Result<(), ValueError>,
}

impl<T> Scalar<T> {
    const fn new(
        parse: fn(&OsStr) -> Result<T, ValueError>,
        write: fn(&T) -> Written,
    ) -> Scalar<T> {
        Scalar {
            form: || Form::Single,
            parse,
            write,
            check: |_| Ok(()),
        }
    }

    const fn checked(self, check: fn(&T) -> Result<(), ValueError>) -> Scalar<T> {
        Scalar { check, ..self }
    }

    fn parse_one(&self, text: &OsStr) -> Result<T, InvalidValue> {
        (self.parse)(text).map_err(|reason| invalid(text, reason))
    }
}

impl<T> Syntax for Scalar<T> {
    type Value = T;

    fn form(&self) -> Form {
        (self.form)()
    }

    fn parse(&self, texts: &[OsString]) -> Result<T, InvalidValue> {
        self.parse_one(last(texts))
    }

    fn write(&self, value: &T) -> Vec<Written> {
        vec![(self.write)(value)]
    }

    fn check(&self, value: &T) -> Result<(), InvalidValue> {
        (self.check)(value).map_err(|reason| invalid(&(self.write)(value).into_argument(), reason))
    }
}

/// The syntax of a list of values.
pub(crate) struct List<T>(pub Scalar<T>, pub Shorthand);

impl<T> Syntax for List<T> {
    type Value = Vec<T>;

    fn form(&self) -> Form {
        Form::List(self.1)
    }

    fn parse(&self, texts: &[OsString]) -> Result<Vec<T>, InvalidValue> {
        texts.iter().map(|text| self.0.parse_one(text)).collect()
    }

    fn write(&self, values: &Vec<T>) -> Vec<Written> {
        values.iter().map(self.0.write).collect()
    }

    fn check(&self, values: &Vec<T>) -> Result<(), InvalidValue> {
        values.iter().try_for_each(|value| self.0.check(value))
    }
}

/// The syntax of an enum, given by the word for each variant.
pub(crate) struct Choice<T: 'static>(&'static [(&'static str, T)]);

impl<T> Choice<T> {
    fn words(&self) -> Vec<&'static str> {
        self.0.iter().map(|(word, _)| *word).collect()
    }
}

impl<T: Copy + PartialEq> Syntax for Choice<T> {
    type Value = T;

    fn form(&self) -> Form {
        Form::Choice(self.words())
    }

    fn parse(&self, texts: &[OsString]) -> Result<T, InvalidValue> {
        let text = last(texts);
        match self.0.iter().find(|(word, _)| text == *word) {
            Some(&(_, value)) => Ok(value),
            None => {
                let reason = format!("expected {}", alternatives(self.words(), "`"));
                Err(invalid(text, reason.into()))
            }
        }
    }

    fn write(&self, value: &T) -> Vec<Written> {
        let entry = self.0.iter().find(|(_, variant)| variant == value);
        let (word, _) = entry.expect("every variant has a word");
        vec![Written::display(word)]
    }

    fn check(&self, _: &T) -> Result<(), InvalidValue> {
        Ok(())
    }
}

pub(crate) const SWITCH: Scalar<bool> = Scalar {
    form: || Form::Switch,
    ..Scalar::new(|text| Ok(utf8(text)?.parse()?), |&on| Written::Boolean(on))
};

pub(crate) const ASSERTION: Scalar<Assertion> =
    Scalar::new(|text| Ok(utf8(text)?.into()), Written::display);
pub(crate) const NAME: Scalar<String> =
    Scalar::new(|text| Ok(utf8(text)?.trim().to_owned()), Written::display);

pub(crate) const COUNT: Scalar<usize> =
    Scalar::new(|text| parse::count(utf8(text)?), write_count).checked(parse::check_positive);
pub(crate) const LONG_COUNT: Scalar<u64> = Scalar::new(
    |text| Ok(parse::count(utf8(text)?)? as u64),
    |&count| Written::Integer(count),
)
.checked(parse::check_positive);
pub(crate) const NODE_COUNT: Scalar<usize> =
    Scalar::new(|text| parse::node_count(utf8(text)?), write_count)
        .checked(parse::check_node_count);
pub(crate) const GROUP_SIZE: Scalar<u32> = Scalar::new(
    |text| parse::group_size(utf8(text)?),
    |&size| Written::Integer(u64::from(size)),
)
.checked(parse::check_positive);
pub(crate) const SEED: Scalar<Seed> = Scalar::new(
    |text| parse::seed(utf8(text)?).map(Seed),
    |seed| Written::Integer(seed.0),
);
pub(crate) const SIZE: Scalar<u64> =
    Scalar::new(|text| Ok(parse_size(utf8(text)?)?), write_size).checked(parse::check_size);

pub(crate) const FRACTION: Scalar<f64> = Scalar::new(
    |text| Ok(parse_failure_share(utf8(text)?)?),
    |&fraction| Written::display(&exact_fraction(fraction)),
)
.checked(|&fraction| parse::check_fraction(fraction));

pub(crate) const SECONDS: Scalar<Duration> =
    Scalar::new(|text| parse::seconds(utf8(text)?), write_duration).checked(parse::check_duration);
pub(crate) const POSITIVE_SECONDS: Scalar<Duration> =
    Scalar::new(|text| parse::positive_seconds(utf8(text)?), write_duration)
        .checked(parse::check_positive_duration);
pub(crate) const MILLIS: Scalar<Duration> =
    Scalar::new(|text| parse::millis(utf8(text)?), write_duration).checked(parse::check_duration);

pub(crate) const DATE: Scalar<SystemTime> =
    Scalar::new(|text| parse::date(utf8(text)?), write_date).checked(parse::check_date);

pub(crate) const LATENCY: Scalar<Latency> = Scalar::new(
    |text| Ok(Latency::parse(utf8(text)?, Some(Unit::Millis))?),
    Written::display,
)
.checked(|latency| parse::check_duration(&latency.mean).and(parse::check_shape(&latency.shape)));
pub(crate) const DISTRIBUTION: Scalar<LatencyDistribution> =
    Scalar::new(|text| parse::distribution(utf8(text)?), Written::display)
        .checked(|distribution| parse::check_shape(&distribution.shape(Duration::ZERO)));

pub(crate) const RATE: Scalar<Rate> =
    Scalar::new(|text| parse::rate(utf8(text)?), Written::display).checked(parse::check_rate);
pub(crate) const CONCURRENCY: Scalar<Concurrency> =
    Scalar::new(|text| parse::concurrency(utf8(text)?), Written::display)
        .checked(parse::check_concurrency);
pub(crate) const AVAILABILITY: Scalar<Availability> =
    Scalar::new(|text| Ok(utf8(text)?.parse()?), Written::display).checked(check_availability);
pub(crate) const TOPOLOGY: Scalar<TopologyChoice> =
    Scalar::new(|text| parse::topology(utf8(text)?), write_topology);
pub(crate) const PRIORITY: Scalar<Priority> = Scalar::new(
    |text| parse::priority(utf8(text)?),
    |priority| Written::display(&priority.as_str()),
);
pub(crate) const SENSITIVITY: Scalar<Sensitivity> =
    Scalar::new(|text| parse::sensitivity(utf8(text)?), Written::display);
pub(crate) const MODEL: Scalar<ModelName> =
    Scalar::new(|text| parse::model(utf8(text)?), Written::display);
pub(crate) const FAULT_KIND: Scalar<FaultKind> =
    Scalar::new(|text| parse::fault_kind(utf8(text)?), Written::display);

pub(crate) const PATH: Scalar<PathBuf> =
    Scalar::new(parse::path, |path| Written::Text(path.into())).checked(parse::check_path);
pub(crate) const ARGUMENT: Scalar<OsString> = Scalar::new(
    |text| Ok(text.to_owned()),
    |text| Written::Text(text.clone()),
);
pub(crate) const NODE_PATH: Scalar<NodePath> =
    Scalar::new(parse::node_path, |path| Written::Text(path.to_argument()))
        .checked(parse::check_node_path);
pub(crate) const ROLE: Scalar<Role> =
    Scalar::new(parse::role, Written::display).checked(parse::check_role);
pub(crate) const VARIABLE: Scalar<Variable> =
    Scalar::new(parse::variable, write_variable).checked(parse::check_variable);
pub(crate) const COMMAND: Scalar<Vec<OsString>> =
    Scalar::new(parse::shell_words, |words| write_command(words)).checked(parse::check_shell_words);
pub(crate) const NODES_FILE: Scalar<NodeList> =
    Scalar::new(parse::node_list, |list| write_file(&list.file));
pub(crate) const FAULTS: Scalar<Faults> = Scalar {
    form: || Form::Schedule,
    ..Scalar::new(
        |text| Ok(Faults::File(InputFile::shared(parse::path(text)?))),
        write_faults,
    )
};

pub(crate) const DUPLICATES: Choice<Duplicates> =
    Choice(&[("forbid", Duplicates::Forbid), ("allow", Duplicates::Allow)]);
pub(crate) const NEGATIVE_BALANCES: Choice<NegativeBalances> = Choice(&[
    ("forbid", NegativeBalances::Forbid),
    ("allow", NegativeBalances::Allow),
]);
pub(crate) const KEEP: Choice<Keep> = Choice(&[
    ("failed", Keep::Failed),
    ("all", Keep::All),
    ("none", Keep::None),
]);
pub(crate) const TRACE: Choice<TraceFormat> = Choice(&[("flame", TraceFormat::Flame)]);

fn last(texts: &[OsString]) -> &OsStr {
    texts.last().map_or(OsStr::new(""), OsString::as_os_str)
}

fn invalid(text: &OsStr, reason: ValueError) -> InvalidValue {
    InvalidValue {
        text: text.to_string_lossy().into_owned(),
        reason,
    }
}

fn utf8(text: &OsStr) -> Result<&str, ValueError> {
    text.to_str().ok_or_else(|| "expected valid UTF-8".into())
}

fn check_availability(availability: &Availability) -> Result<(), ValueError> {
    match *availability {
        Availability::Total | Availability::Majority => Ok(()),
        Availability::AtLeast(fraction) => parse::check_fraction(fraction),
    }
}

fn write_count(count: &usize) -> Written {
    Written::Integer(*count as u64)
}

fn write_duration(duration: &Duration) -> Written {
    Written::display(&exact_duration(*duration))
}

fn write_date(date: &SystemTime) -> Written {
    // `humantime` formats only the years 1970 to 9999. Other dates appear only in errors.
    match parse::check_date(date) {
        Ok(()) => Written::display(&humantime::format_rfc3339(*date)),
        Err(_) => Written::display(&format_args!("{date:?}")),
    }
}

/// Writes a size in the largest binary unit that keeps it exact.
fn write_size(&bytes: &u64) -> Written {
    for (symbol, unit) in [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)] {
        if bytes.is_multiple_of(unit) {
            return Written::display(&format_args!("{}{symbol}", bytes / unit));
        }
    }
    Written::Integer(bytes)
}

fn write_variable(Variable { name, value }: &Variable) -> Written {
    Written::Text(match value {
        Some(value) => [name.as_os_str(), value].join(OsStr::new("=")),
        None => name.clone(),
    })
}

fn write_command(words: &[OsString]) -> Written {
    // Quoting fails only for a NUL byte, with which no program could be started anyway.
    let joined = shlex::bytes::try_join(words.iter().map(|word| word.as_bytes()));
    Written::Text(OsString::from_vec(joined.unwrap_or_default()))
}

fn write_file(file: &InputFile) -> Written {
    if file.is_stdin() {
        Written::Text("-".into())
    } else {
        Written::Text(file.path().into())
    }
}

fn write_topology(choice: &TopologyChoice) -> Written {
    match choice {
        TopologyChoice::Shape(shape) => Written::display(shape),
        TopologyChoice::Json(json) => Written::display(json),
        TopologyChoice::File(file) if topology::is_file(&file.path().to_string_lossy()) => {
            write_file(file)
        }
        // Prefix the path with `./`. Without a slash, it would be read as the name of a shape.
        TopologyChoice::File(file) => Written::Text(Path::new(".").join(file.path()).into()),
    }
}

fn write_faults(faults: &Faults) -> Written {
    match faults {
        Faults::File(file) => write_file(file),
        Faults::Schedule(schedule) => Written::Schedule(schedule.clone()),
    }
}
