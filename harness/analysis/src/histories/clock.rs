//! Turns the `time` fields of a history into the times that the checkers use.
//!
//! A `time` can be any JSON number. If all of them are whole numbers that a clock in nanoseconds
//! could show, they are used as they are. Otherwise their unit is unknown, so the clock makes up
//! times that have the same order and the same ties.

use swelkie_checkers::Nanos;

/// The distance between two times that are made up.
const TICK: Nanos = 1_000_000;
/// The highest `time` that counts as nanoseconds, which is the year 2116 on a Unix clock. It leaves
/// room for made-up times below 2^63.
const MAX_NANOS: Nanos = 1 << 62;
/// The number of significant digits that a [`Decimal`] keeps, which is as many as an `i128` holds.
const DIGITS: u32 = 38;

/// A number that compares exactly. An `f64` would not do, because it cannot tell apart Unix times
/// that differ by 200 ns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Decimal {
    /// The position of the first significant digit, plus a bias that makes it positive. It is 0 for
    /// zero, and negated for a negative number.
    magnitude: i64,
    /// The significant digits, padded to [`DIGITS`] places, and negated for a negative number.
    digits: i128,
}

impl Decimal {
    /// Parses valid JSON. Returns `None` if it is not a number, or if its exponent is out of range.
    fn parse(json: &str) -> Option<Decimal> {
        let (sign, unsigned) = match json.strip_prefix('-') {
            Some(unsigned) => (-1, unsigned),
            None => (1, json),
        };
        let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().ok()?),
            None => (unsigned, 0),
        };
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));

        let mut point = integer.len() as i64 + i64::from(exponent);
        let mut digits = 0_i128;
        let mut count = 0;
        for byte in integer.bytes().chain(fraction.bytes()) {
            let digit = char::from(byte).to_digit(10)?;
            if count == 0 && digit == 0 {
                point -= 1;
            } else if count < DIGITS {
                digits = digits * 10 + i128::from(digit);
                count += 1;
            }
        }
        Some(Decimal::new(sign, digits, count, point))
    }

    fn from_integer(integer: u64) -> Decimal {
        let count = integer.checked_ilog10().map_or(0, |log| log + 1);
        Decimal::new(1, integer.into(), count, count.into())
    }

    /// Creates the number with `count` significant `digits`, of which `point` precede the point.
    fn new(sign: i64, digits: i128, count: u32, point: i64) -> Decimal {
        if count == 0 {
            return Decimal::default();
        }
        let bias = i64::MAX / 2;
        Decimal {
            magnitude: sign * (bias + point),
            digits: i128::from(sign) * digits * 10_i128.pow(DIGITS - count),
        }
    }
}

/// The `time` of an event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timestamp {
    pub value: Decimal,
    /// The same value, if it can be a number of nanoseconds.
    nanos: Option<Nanos>,
}

impl Timestamp {
    /// Parses valid JSON. Returns `None` if it is not a number.
    pub(super) fn parse(json: &str) -> Option<Timestamp> {
        // Nearly all times are nanoseconds, so parse those only once.
        let nanos = json.parse().ok().filter(|&nanos| nanos <= MAX_NANOS);
        let value = match nanos {
            Some(nanos) => Decimal::from_integer(nanos),
            None => Decimal::parse(json)?,
        };
        Some(Timestamp { value, nanos })
    }
}

/// Assigns a time to each event. These times never decrease, even if the timestamps do.
#[derive(Clone, Copy, Default)]
pub(super) struct Clock {
    pub now: Nanos,
    /// The timestamp of the last event that had one.
    pub previous: Option<Timestamp>,
    /// The line of the first event whose timestamp is earlier than the previous one.
    pub first_decrease: Option<usize>,
    /// The line of the first event of a client that has no timestamp.
    pub first_missing: Option<usize>,
    /// `true` if some timestamp is not a number of nanoseconds.
    has_other_unit: bool,
    /// `true` if some timestamp is later than the previous one.
    has_advanced: bool,
}

impl Clock {
    /// Moves to the event on `line`.
    pub(super) fn advance(&mut self, timestamp: Option<Timestamp>, line: usize) {
        let Some(timestamp) = timestamp else {
            self.first_missing.get_or_insert(line);
            self.now += TICK;
            return;
        };

        let previous = self.previous.replace(timestamp).unwrap_or(timestamp);
        if timestamp.value < previous.value {
            self.first_decrease.get_or_insert(line);
        }
        self.has_advanced |= timestamp.value > previous.value;
        self.has_other_unit |= timestamp.nanos.is_none();

        match timestamp.nanos {
            Some(nanos) if !self.has_other_unit => self.now = self.now.max(nanos),
            _ if timestamp.value != previous.value => self.now += TICK,
            _ => {}
        }
    }

    /// Returns `true` if the timestamps confirm that the events are in real-time order.
    pub(super) fn confirms_order(&self) -> bool {
        // Jepsen gives every event the time -1 if it has no times.
        let is_placeholder = self.has_other_unit && !self.has_advanced;
        self.first_missing.is_none() && self.first_decrease.is_none() && !is_placeholder
    }

    /// Returns `true` if every assigned time is the event's timestamp, and none is made up.
    pub(super) fn is_real(&self) -> bool {
        self.confirms_order() && !self.has_other_unit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_compare_exactly() {
        // The groups are in ascending order, and the spellings in a group are equal.
        let groups = [
            "-1e400",
            "-1700000000000000001",
            "-1700000000000000000 -1.7e18",
            "-10 -1E+1",
            "-9.5",
            "-1e-400",
            "0 -0 0.000 -0.0e7",
            "1e-400",
            "0.001 1e-3 0.10e-2",
            "0.0011",
            "5 5.0 0.5e1 50e-1",
            "10 10.0",
            "1700000000.123456788",
            "1700000000.123456789",
            "9007199254740992",
            "9007199254740993 9007199254740993.0",
            "18446744073709551616",
            "18446744073709551617",
            "99999999999999999999999999999999999999999",
            "1e400",
        ];
        let mut numbers = Vec::new();
        for (rank, group) in groups.iter().enumerate() {
            numbers.extend(group.split(' ').map(|text| (rank, text)));
        }
        for (rank, text) in &numbers {
            for (other_rank, other) in &numbers {
                let [value, other_value] =
                    [text, other].map(|json| Timestamp::parse(json).unwrap().value);
                let expected = rank.cmp(other_rank);
                assert_eq!(value.cmp(&other_value), expected, "{text} and {other}");
            }
        }
    }

    #[test]
    fn other_json_is_no_number() {
        for json in ["\"1\"", "\"1e5\"", "true", "[1]", "[1e5]", "{}", "null"] {
            assert_eq!(Decimal::parse(json), None, "{json}");
        }
    }
}
