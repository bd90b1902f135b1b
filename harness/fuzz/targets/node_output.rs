//! The libFuzzer binary for [`swelkie_fuzz::node_output`].
#![no_main]

swelkie_fuzz::entry_points!(node_output);
