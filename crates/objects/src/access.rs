//! How requests to a bucket get their credentials: from a file, the environment or a cloud role.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};

use crate::bucket::Credentials;
use crate::location::BucketLocation;

/// Each role with the variables that it needs. Without one of them, `object_store` would go on to
/// the machine's role, which the operator has not chosen.
const ROLES: [(&str, &[&str]); 4] = [
    ("ec2", &[]),
    ("ecs", &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"]),
    ("eks", &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"]),
    ("web-identity", &["AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"]),
];

/// A builder with exactly one source of credentials. Nothing is contacted.
pub(crate) fn builder(
    location: &BucketLocation,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<AmazonS3Builder, String> {
    let mut builder = AmazonS3Builder::new();
    match (location.role.as_deref() == Some("ec2"), &location.metadata) {
        (true, Some(url)) => builder = builder.with_metadata_endpoint(url.trim_end_matches('/')),
        (false, None) => {}
        _ => return Err("give role=ec2 and metadata=URL together".to_owned()),
    }
    let Some(role) = &location.role else {
        let latest = Mutex::new(read(location)?);
        let keys = Keys { location: location.clone(), latest, is_unreadable: false.into() };
        return Ok(builder.with_credentials(Arc::new(keys)));
    };
    if location.credentials.is_some() {
        return Err("give either role= or credentials=".to_owned());
    }
    let Some((_, variables)) = ROLES.into_iter().find(|it| it.0 == role.as_str()) else {
        return Err(format!("role= must be one of {}", ROLES.map(|it| it.0).join(", ")));
    };
    for name in variables {
        let value = variable(name).ok_or_else(|| format!("role={role} needs {name} to be set"))?;
        let key = name.to_ascii_lowercase().parse::<AmazonS3ConfigKey>();
        builder = builder.with_config(key.map_err(|error| error.to_string())?, value);
    }
    if let Some(url) = variable("AWS_ENDPOINT_URL_STS") {
        builder = builder.with_config(AmazonS3ConfigKey::StsEndpoint, url);
    }
    Ok(builder)
}

/// Reads the file for each request. While it is missing or half written, the latest keys serve.
#[derive(Debug)]
struct Keys {
    location: BucketLocation,
    latest: Mutex<Arc<AwsCredential>>,
    is_unreadable: AtomicBool,
}

impl CredentialProvider for Keys {
    type Credential = AwsCredential;

    fn get_credential<'a, 'b>(&'a self) -> BoxFuture<'b, object_store::Result<Arc<AwsCredential>>>
    where
        'a: 'b,
        Self: 'b,
    {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        // A pipe can be read only once.
        if self.location.credentials.as_ref().is_some_and(|it| it.is_file() || !it.exists()) {
            let found = read(&self.location);
            let has_warned = self.is_unreadable.swap(found.is_err(), Ordering::Relaxed);
            match found {
                Ok(keys) => *latest = keys,
                Err(_) if has_warned => {}
                Err(reason) => tracing::warn!("the previous credentials stay in use: {reason}"),
            }
        }
        Box::pin(std::future::ready(Ok(Arc::clone(&latest))))
    }
}

fn read(location: &BucketLocation) -> Result<Arc<AwsCredential>, String> {
    let Credentials { access_key_id: key_id, secret_access_key: secret_key, session_token: token } =
        location.read_credentials()?;
    Ok(Arc::new(AwsCredential { key_id, secret_key, token }))
}
