//! The libFuzzer binary for [`swelkie_fuzz::history`].
#![no_main]

swelkie_fuzz::entry_points!(history);
