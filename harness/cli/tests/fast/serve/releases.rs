//! Serves the stores of [earlier releases](crate::fast::releases).

use super::client::Server;
use crate::fast::releases::{projects, runs};

#[test]
fn every_run_and_page_is_listed_and_opens() {
    for project in projects() {
        let server = Server::start(&project.path("store"));
        let index = server.page("/");

        for (name, stored) in runs(&project) {
            assert!(index.contains(&format!("/{name}")), "{name}: {index}");
            let validity = stored["validity"].as_str().unwrap();
            let page = server.page(&format!("/{name}/")).to_lowercase();
            assert!(
                page.contains(&format!("<title>{validity}")),
                "{name}: {page}"
            );
        }

        for directory in ["suite/ci-1", "lab/cells"] {
            assert!(index.contains(directory), "{directory}: {index}");
            let path = format!("{directory}/report.html");
            let stored = project.read(&format!("store/{path}"));
            // The server appends links to the page.
            assert!(
                server.page(&format!("/{path}")).starts_with(&stored),
                "{path}"
            );
        }
    }
}
