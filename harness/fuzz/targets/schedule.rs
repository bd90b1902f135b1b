//! The libFuzzer entry point of [`swelkie_fuzz::schedule`].
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let _ = swelkie_fuzz::schedule(input);
});
