//! A body of the open height. It is decoded once and written once, however often it is proposed.

use bytes::Bytes;
use tributary_chain::Body;
use tributary_types::BlockHeight;
use tributary_types::codec::{Reader, decode_exact};

use super::log::Log;

/// See the module head.
#[derive(Debug)]
pub(super) struct HeldBody {
    pub bytes: Bytes,
    /// `None` if the bytes are no body, or if the replica has made it and so has it already.
    pub decoded: Option<Body>,
    pub is_valid: bool,
    pub has_requests: bool,
    pub is_written: bool,
}

impl HeldBody {
    pub fn received(bytes: Bytes) -> Self {
        let decoded = decode_exact::<Body>(&bytes).ok();
        let has_requests = decoded.as_ref().is_some_and(|body| !body.is_time_only());
        Self { bytes, is_valid: decoded.is_some(), decoded, has_requests, is_written: false }
    }

    pub fn own(bytes: Bytes, body: &Body) -> Self {
        let has_requests = !body.is_time_only();
        Self { bytes, decoded: None, is_valid: true, has_requests, is_written: false }
    }

    pub fn write(&mut self, height: BlockHeight, log: &mut Log) {
        if !std::mem::replace(&mut self.is_written, true) {
            log.append_body(height, self.bytes.clone());
        }
    }
}

pub(super) fn has_step(body: &[u8]) -> bool {
    Reader::new(body).take_extended()
}
