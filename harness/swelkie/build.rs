//! Sets `cfg(has_tracer)`. Without it, the tests that simulate programs are reported as ignored.

use std::env;

fn main() {
    println!("cargo::rustc-check-cfg=cfg(has_tracer)");
    println!("cargo::rerun-if-env-changed=SWELKIE_PORTABLE");

    let is_supported = is_set_to("CARGO_CFG_TARGET_OS", "linux")
        && (is_set_to("CARGO_CFG_TARGET_ARCH", "x86_64")
            || is_set_to("CARGO_CFG_TARGET_ARCH", "aarch64"));
    if is_supported && !is_set_to("SWELKIE_PORTABLE", "1") {
        println!("cargo::rustc-cfg=has_tracer");
    }
}

fn is_set_to(variable: &str, expected: &str) -> bool {
    env::var(variable).is_ok_and(|value| value == expected)
}
