//! Starts programs, and inspects and patches their images.

pub(crate) mod elf;
pub(crate) mod foreign;
pub(crate) mod python;
pub(crate) mod space;
pub(crate) mod spawn;
pub(crate) mod sync_points;
