//! All fuzz targets by name.

use crate::{
    archive, canonical, configuration, credentials, evidence, execution, frames, import,
    import_forms, import_journal, log_rule, market, opening_sums, proof_file, proofs,
    raft_messages, state, storage, stores, texts, wire,
};

/// A decoder, with a property that must hold for any input.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The name in `cargo xtask fuzz --target NAME` and `corpus/NAME/`.
    pub name: &'static str,
    /// Panics if the property does not hold.
    pub check: fn(&[u8]),
    /// Valid inputs to begin with.
    pub samples: fn() -> Vec<Vec<u8>>,
    /// Largest size of an input.
    pub bytes_max: usize,
}

/// Largest input that is one message.
const MESSAGE: usize = 4_096;
/// Largest input that is one line.
const LINE: usize = 128;
/// Largest input that is a text.
const TEXT: usize = 2_048;
/// Largest input that is a whole state.
const STATE: usize = 16_384;

pub const TARGETS: [Target; 59] = [
    target("frames", frames::check, frames::samples, MESSAGE),
    target("node_request", wire::node_request, wire::node_requests, MESSAGE),
    target("node_reply", wire::node_reply, wire::node_replies, MESSAGE),
    target("router_request", wire::router_request, wire::router_requests, MESSAGE),
    target("router_reply", wire::router_reply, wire::router_replies, MESSAGE),
    target("peer_frame", wire::peer_frame, wire::peer_frames, MESSAGE),
    target("serde_values", wire::values, wire::value_samples, MESSAGE),
    target("peer_message", raft_messages::check, raft_messages::samples, MESSAGE),
    target("body", canonical::body, canonical::bodies, MESSAGE),
    target("trust_proof", canonical::trust_proof, canonical::trust_proofs, MESSAGE),
    target("batch", canonical::batch, canonical::batches, MESSAGE),
    target("delivery", canonical::delivery, canonical::deliveries, MESSAGE),
    target("message", canonical::message, canonical::messages, MESSAGE),
    target("header", canonical::header, canonical::headers, TEXT),
    target("certificate", canonical::certificate, canonical::certificates, TEXT),
    target("record", canonical::record, canonical::records, TEXT),
    target("outcomes", canonical::outcomes, canonical::outcome_samples, MESSAGE),
    target("proofs", proofs::check, proofs::samples, STATE),
    target("evidence", evidence::check, evidence::samples, MESSAGE),
    target("texts", texts::check, texts::samples, TEXT),
    target("rows", import::check, import::samples, TEXT),
    target("http_headers", crate::http_headers::check, crate::http_headers::samples, TEXT),
    target("topology", configuration::topology, configuration::topologies, TEXT),
    target("topology_proof", configuration::topology_proof, configuration::topology_proofs, TEXT),
    target("settings", configuration::settings, configuration::settings_samples, TEXT),
    target("genesis", configuration::genesis, configuration::genesis_samples, MESSAGE),
    target("client_file", configuration::client, configuration::client_samples, TEXT),
    target("settlement", configuration::settlement, configuration::settlement_samples, TEXT),
    target("log_rule", log_rule::check, log_rule::samples, TEXT),
    target("state", state::check, state::samples, STATE),
    target("execution", execution::check, execution::samples, MESSAGE),
    target("stored_value", storage::stored_value, storage::stored_values, MESSAGE),
    target("stored_block", archive::stored_block, archive::stored_blocks, MESSAGE),
    target("served_blocks", archive::served_blocks, archive::served_samples, STATE),
    target("log_mark", storage::log_mark, storage::log_marks, TEXT),
    target("format_file", storage::format_file, storage::format_files, LINE),
    target("journal", import_journal::check, import_journal::samples, TEXT),
    target("rows_gz", import::compressed, import::compressed_samples, TEXT),
    target("statement", import_forms::statement, import_forms::statements, TEXT),
    target("workbook", import_forms::workbook, import_forms::workbooks, TEXT),
    target("opening_sums", opening_sums::check, opening_sums::samples, TEXT),
    target("policy_file", crate::policy_file::check, crate::policy_file::samples, TEXT),
    target("proof_file", proof_file::check, proof_file::samples, STATE),
    target("credentials", credentials::check, credentials::samples, MESSAGE),
    target("key_file", credentials::key_file, credentials::key_files, LINE),
    target("key_uri", credentials::key_uri, credentials::key_uris, LINE),
    target("store_location", stores::location, stores::locations, LINE),
    target("block_frame", stores::block_frame, stores::block_frames, STATE),
    target("pack", stores::pack, stores::packs, STATE),
    target("checkpoint_file", stores::checkpoint_file, stores::checkpoint_files, STATE),
    target("warehouse_entry", stores::warehouse_entry, stores::warehouse_entries, STATE),
    target("warehouse_file", stores::warehouse_file, stores::warehouse_files, STATE),
    target("rates_file", market::rates_file, market::rates_files, TEXT),
    target("quote_text", market::quote_text, market::quote_texts, TEXT),
    target("dealer_question", market::dealer_question, market::dealer_questions, TEXT),
    target("price_list", market::price_list, market::price_lists, TEXT),
    target("sanctions", crate::sanctions::check, crate::sanctions::samples, TEXT),
    target("sanctions_lists", crate::sanctions::any_list, crate::sanctions::all_forms, TEXT),
    target("iso20022", crate::iso20022::check, crate::iso20022::samples, TEXT),
];

const fn target(
    name: &'static str,
    check: fn(&[u8]),
    samples: fn() -> Vec<Vec<u8>>,
    bytes_max: usize,
) -> Target {
    Target { name, check, samples, bytes_max }
}

impl Target {
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        TARGETS.into_iter().find(|target| target.name == name)
    }
}
