//! A store in an S3-compatible bucket.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{env, fmt, fs};

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use object_store::aws::{AmazonS3, Checksum};
use object_store::path::Path;
use object_store::{
    BackoffConfig, ClientOptions, GetOptions, ObjectStore as _, ObjectStoreExt as _, PutMode,
    RetryConfig,
};
use serde::Deserialize;
use tokio::runtime::Runtime;

use crate::location::{BucketLocation, LocationError, is_endpoint, joined};
use crate::{Backend, Listed, access};

const CONNECT_WAIT: Duration = Duration::from_secs(3);
/// For one request with its content. An object of 64 MiB then needs half a megabyte a second.
const REQUEST_WAIT: Duration = Duration::from_secs(120);
/// For each part of a download, so that a server that hangs does not keep a reader for minutes.
const READ_WAIT: Duration = Duration::from_secs(10);
/// Short, because clients wait for the reads of nodes. See [`crate::ObjectStore::with_patience`].
const RETRIES_MAX: usize = 2;
const RETRY_WAIT: Duration = Duration::from_secs(5);
const DEFAULT_REGION: &str = "us-east-1";
/// The object that tests conditional writes. It stays, because some writers have no right to delete.
const PROBE: &str = ".conditional-write-probe";

/// What a client needs to reach a bucket. It has no `Debug`, because of the secret.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Credentials {
    pub access_key_id: String,
    pub secret_access_key: String,
    pub session_token: Option<String>,
}

pub(crate) struct Bucket {
    client: Arc<AmazonS3>,
    prefix: String,
    has_passed_probe: AtomicBool,
    /// `None` only while it is dropped.
    runtime: Option<Runtime>,
}

impl BucketLocation {
    /// From its file, or else from the environment. No metadata service is asked.
    ///
    /// # Errors
    /// The reason, if there are none.
    pub fn read_credentials(&self) -> Result<Credentials, String> {
        let Some(path) = &self.credentials else {
            let keys = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"));
            let (access_key_id, secret_access_key) = keys.ok_or(
                "there are no credentials: add ?credentials=FILE, or set AWS_ACCESS_KEY_ID and \
                 AWS_SECRET_ACCESS_KEY",
            )?;
            let session_token = variable("AWS_SESSION_TOKEN");
            return Ok(Credentials { access_key_id, secret_access_key, session_token });
        };
        let shown = path.display();
        let text = fs::read_to_string(path).map_err(|error| format!("{shown}: {error}"))?;
        // The parser's own message would quote the line with the secret.
        toml::from_str(&text).map_err(|_| {
            format!("{shown} must have access_key_id = \"…\" and secret_access_key = \"…\"")
        })
    }

    /// `None` stands for Amazon's.
    #[must_use]
    pub fn chosen_endpoint(&self) -> Option<String> {
        let endpoint = self.endpoint.clone().or_else(|| variable("AWS_ENDPOINT_URL"));
        let endpoint = endpoint.or_else(|| variable("AWS_ENDPOINT_URL_S3"));
        endpoint.map(|url| url.trim_end_matches('/').to_owned())
    }

    #[must_use]
    pub fn chosen_region(&self) -> String {
        let region = self.region.clone().or_else(|| variable("AWS_REGION"));
        let region = region.or_else(|| variable("AWS_DEFAULT_REGION"));
        region.unwrap_or_else(|| DEFAULT_REGION.to_owned())
    }
}

impl Bucket {
    pub(crate) fn open(location: &BucketLocation) -> Result<Self, String> {
        // It fails only if the process has a provider already, which is then the same.
        drop(rustls::crypto::ring::default_provider().install_default());
        let options = ClientOptions::new()
            .with_allow_http(true)
            .with_connect_timeout(CONNECT_WAIT)
            .with_timeout(REQUEST_WAIT);
        let retry = RetryConfig {
            backoff: BackoffConfig::default(),
            max_retries: RETRIES_MAX,
            retry_timeout: RETRY_WAIT,
        };
        let mut builder = access::builder(location, variable)?
            .with_bucket_name(&location.bucket)
            .with_region(location.chosen_region())
            .with_disable_bulk_delete(true)
            .with_client_options(options)
            .with_retry(retry);
        // Object Lock demands a checksum, and some other servers refuse one.
        let is_amazon = location.chosen_endpoint().is_none_or(|it| it.contains(".amazonaws.com"));
        if location.checksum.unwrap_or(is_amazon) {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        if let Some(endpoint) = location.chosen_endpoint() {
            if !is_endpoint(&endpoint) {
                return Err(LocationError::Endpoint.to_string());
            }
            builder = builder.with_endpoint(endpoint);
        }
        let client = Arc::new(builder.build().map_err(|error| reason(&error))?);
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).thread_name("bucket").enable_all().build();
        let runtime = Some(runtime.map_err(|error| error.to_string())?);
        let has_passed_probe = AtomicBool::new(false);
        Ok(Self { client, prefix: location.prefix.clone(), has_passed_probe, runtime })
    }

    /// Runs a request on the bucket's own thread, so it works inside and outside of a runtime.
    fn run<T: Send + 'static, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<AmazonS3>, Path) -> F,
    ) -> Result<T, String>
    where
        F: Future<Output = Result<T, String>> + Send + 'static,
    {
        let ended = || "the thread of the bucket has ended".to_owned();
        let request = request(self.client.clone(), Path::from(joined(&[&self.prefix, name])));
        let (sender, receiver) = mpsc::sync_channel(1);
        self.runtime.as_ref().ok_or_else(ended)?.spawn(async move { sender.send(request.await) });
        receiver.recv().map_err(|_| ended())?
    }
}

impl Backend for Bucket {
    fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>, String> {
        let options = GetOptions::new().with_range(range);
        self.run(name, |client, path| async move {
            let Some(reply) = if_found(soon(client.get_opts(&path, options)).await?)? else {
                return Ok(None);
            };
            let (mut parts, mut content) = (reply.into_stream(), Vec::new());
            while let Some(part) = soon(parts.try_next()).await?.map_err(|it| reason(&it))? {
                content.extend_from_slice(&part);
            }
            Ok(Some(content.into()))
        })
    }

    fn size(&self, name: &str) -> Result<Option<u64>, String> {
        self.run(name, |client, path| async move {
            Ok(if_found(soon(client.head(&path)).await?)?.map(|object| object.size))
        })
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), String> {
        self.run(name, |client, path| async move {
            client.put(&path, content.into()).await.map(drop).map_err(|error| reason(&error))
        })
    }

    fn put_new(&self, name: &str, content: Bytes) -> Result<bool, String> {
        self.run(name, |client, path| async move {
            match client.put_opts(&path, content.into(), PutMode::Create.into()).await {
                Ok(_) => Ok(true),
                Err(object_store::Error::AlreadyExists { .. }) => Ok(false),
                Err(error) => Err(reason(&error)),
            }
        })
    }

    fn has_conditional_writes(&self) -> Result<bool, String> {
        // The contents differ, because a server may take an equal write for a retry.
        let is_created = || self.put_new(PROBE, rand::random::<u128>().to_string().into());
        if !self.has_passed_probe.load(Ordering::Relaxed) {
            let was_absent = is_created()?;
            if was_absent && is_created()? {
                return Ok(false);
            }
            self.has_passed_probe.store(true, Ordering::Relaxed);
        }
        Ok(true)
    }

    fn list(&self, folder: &str) -> Result<Vec<Listed>, String> {
        let skipped = if self.prefix.is_empty() { 0 } else { self.prefix.len() + 1 };
        self.run(folder, |client, path| async move {
            let (mut objects, mut found) = (client.list(Some(&path)), Vec::new());
            while let Some(object) = soon(objects.try_next()).await?.map_err(|it| reason(&it))? {
                let name = object.location.as_ref().get(skipped..).unwrap_or_default().to_owned();
                if object.location.filename() != Some(PROBE) {
                    found.push(Listed { name, bytes: object.size });
                }
            }
            Ok(found)
        })
    }

    fn delete(&self, name: &str) -> Result<(), String> {
        self.run(name, |client, path| async move { if_found(client.delete(&path).await).map(drop) })
    }
}

impl Drop for Bucket {
    /// A runtime that is simply dropped panics inside of another one.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Bucket({})", self.client)
    }
}

async fn soon<T>(reply: impl Future<Output = T>) -> Result<T, String> {
    let reply = tokio::time::timeout(READ_WAIT, reply).await;
    reply.map_err(|_| format!("the server has not answered for {} s", READ_WAIT.as_secs()))
}

/// A missing bucket has the same status as a missing object. Only the reply's text tells them apart.
fn if_found<T>(result: object_store::Result<T>) -> Result<Option<T>, String> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(error @ object_store::Error::NotFound { .. })
            if !reason(&error).contains("NoSuchBucket") =>
        {
            Ok(None)
        }
        Err(error) => Err(reason(&error)),
    }
}

/// The message, and its first cause if the message lacks it, such as a refused connection.
fn reason(error: &object_store::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |it| it.source());
    let (message, cause) = (error.to_string(), causes.last().map(ToString::to_string));
    match cause.filter(|cause| !message.contains(cause)) {
        Some(cause) => format!("{message}: {cause}"),
        None if message.contains("Content-MD5") => {
            format!("{message}. For Object Lock, add checksum=true to the bucket's URL")
        }
        None => message,
    }
}

/// Whether the server asks for the request to be repeated. `object_store` has the status only as text.
pub(crate) fn is_busy(reason: &str) -> bool {
    let status = reason.split_once("status code: ").and_then(|(_, rest)| rest.get(..3));
    matches!(status, Some("408" | "429" | "500" | "502" | "503" | "504"))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
