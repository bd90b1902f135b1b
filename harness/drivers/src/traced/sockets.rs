//! Connects the sockets that the tracer emulates to the engine's network.

use rand::Rng as _;
use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::Seed;
use swelkie_protocol::socket::Event;
use swelkie_tracer::NetworkSettings;

use super::driver::Driver;
use super::node::TracedProcess;

impl Driver<'_> {
    /// Returns the settings with which a process joins the simulated network, or `None` if nodes
    /// use the host's network. `seed` is the seed of the incarnation.
    pub(super) fn network_settings(
        &self,
        process_id: ProcessId,
        seed: Seed,
    ) -> Option<NetworkSettings> {
        if self.settings.host_network {
            return None;
        }
        Some(NetworkSettings {
            index: process_id.0,
            name: self.nodes[process_id].files.name.clone(),
            nodes: self.hosts.clone(),
            port_seed: seed.fork("ports").next_u64(),
            unread_limit: self.settings.queue_limit,
        })
    }

    /// Applies an event to the sockets of a node, even if the node is paused.
    pub(super) fn deliver_socket_event(&mut self, process_id: ProcessId, event: Event) {
        let Some(mut process) = self.nodes[process_id].process.take() else {
            return;
        };
        self.tracer.handle_socket_event(process.tracer_index, event);
        process.woken = true;

        // The simulated TCP stack answers some events without the node running, so report those
        // answers now.
        self.report_socket_commands(&process);
        self.nodes[process_id].process = Some(process);
    }

    /// Passes what a process has done with its sockets to the engine. Returns `true` if the process
    /// has sent data to another node.
    pub(super) fn report_socket_commands(&mut self, process: &TracedProcess) -> bool {
        let commands = self.tracer.take_socket_commands(process.tracer_index);
        let has_sent = commands.iter().any(swelkie_tracer::is_send);
        // Take a send as proof that the process has coped with any system calls that the tracer has
        // refused. Other nodes prove that with a message on stdout, but a real server, such as a
        // database, writes no such messages.
        if has_sent && self.is_server(process.id.process) {
            self.tracer.resolve_refusals(process.tracer_index);
        }

        for command in commands {
            self.report(Input::Process(process.id, ProcessInput::Socket(command)));
        }
        has_sent
    }
}
