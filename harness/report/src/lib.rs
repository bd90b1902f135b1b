//! Renders the results of a Swelkie run for terminals, browsers, CI systems and other tools.
//!
//! - [`summary`], [`show`] and [`listing`] produce terminal output.
//! - [`parts`] has the tables, facts and sections of suites, comparisons and [hunts](hunt), for both
//!   the terminal and a page.
//! - [`html`] produces the self-contained HTML report, and [`serve`] serves a store over HTTP.
//!   [`page`] is the frame that all HTML pages share.
//! - [`ci`] produces JUnit XML and the GitHub and GitLab log formats.
//! - [`export`] produces Maelstrom's EDN files.
//! - [`advice`] suggests the likely bug behind a cause.
//!
//! All output is derived from the report and files of a stored run. The report groups the anomalies
//! that a checker found into *causes*, by their explanation. The *journal* is the run's record of
//! all messages. This crate does not execute runs and never changes a verdict. Text that a node
//! controls is always escaped.
//!
//! # Examples
//!
//! Print the summary of the latest run and write its HTML report:
//!
//! ```no_run
//! use std::path::Path;
//!
//! use swelkie_report::html::{self, HtmlOptions};
//! use swelkie_report::summary::summary;
//! use swelkie_store::archive::Archive;
//!
//! let archive = Archive::open(Path::new("store/latest"))?;
//! print!("{}", summary(&archive.report, false));
//!
//! let report = html::render(&archive, &HtmlOptions::default());
//! std::fs::write("report.html", report.html)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]

pub mod advice;
pub mod ci;
mod counterexample;
pub mod export;
pub mod html;
pub mod hunt;
mod layout;
pub mod listing;
pub mod page;
pub mod parts;
pub mod render;
pub mod serve;
pub mod shell;
pub mod show;
pub mod summary;
