//! Tests of the engine through its interface to drivers, with scripted nodes in virtual time.

mod clients;
mod corruption;
mod driver;
mod exits;
mod faults;
mod majority;
mod members;
mod operator;
mod roles;
mod servers;
mod sockets;
mod startup;
