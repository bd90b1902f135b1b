//! Reports what became of the nodes: exits, crashes, damaged files and changes of membership.

pub(super) mod damage;
pub(super) mod exits;
pub(super) mod last_message;
pub(super) mod membership;
pub(crate) mod stderr;
pub(super) mod takedowns;
