//! Sets `cfg(has_tracer)`. Without it, the tests that simulate programs are reported as ignored.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(has_tracer)");

    let is_supported = is_set_to("CARGO_CFG_TARGET_OS", "linux")
        && (is_set_to("CARGO_CFG_TARGET_ARCH", "x86_64")
            || is_set_to("CARGO_CFG_TARGET_ARCH", "aarch64"));
    if is_supported {
        println!("cargo::rustc-cfg=has_tracer");
    }
}

fn is_set_to(variable: &str, expected: &str) -> bool {
    env::var(variable).is_ok_and(|value| value == expected)
}
