//! The libFuzzer binary for [`swelkie_fuzz::schedule`].
#![no_main]

swelkie_fuzz::entry_points!(schedule);
