//! The libFuzzer entry point of [`swelkie_fuzz::node_output`].
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let _ = swelkie_fuzz::node_output(input);
});
