//! Where a store is, as operators write it: a path, or `s3://BUCKET/PREFIX?OPTIONS`.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

const SCHEME: &str = "s3://";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Location {
    Directory(PathBuf),
    Bucket(BucketLocation),
}

/// It contains no secret. What it leaves out is taken from `AWS_` variables.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BucketLocation {
    pub bucket: String,
    /// Without a slash at either end. It can be empty.
    pub prefix: String,
    /// The URL of a server other than Amazon's.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// A TOML file with `access_key_id` and `secret_access_key`.
    pub credentials: Option<PathBuf>,
    /// A cloud role instead of credentials: `ec2`, `ecs`, `eks` or `web-identity`.
    pub role: Option<String>,
    /// The URL of the metadata service, for `ec2`. It has no default.
    pub metadata: Option<String>,
    /// Whether writes carry a checksum. By default only those to Amazon do.
    pub checksum: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LocationError {
    #[error("a store is a directory or s3://BUCKET/PREFIX, and cannot be empty")]
    Empty,
    #[error("{0}:// is not supported: a store is a directory or s3://BUCKET/PREFIX")]
    Scheme(String),
    #[error("the name of a bucket has only small letters, digits, dots and hyphens")]
    Bucket,
    #[error(
        "a prefix has only letters, digits and -_.= between slashes, and no part begins with a dot"
    )]
    Prefix,
    #[error(
        "a bucket has the options endpoint, region, credentials, role, metadata and \
         checksum=true|false, but not {0:?}"
    )]
    Option(String),
    #[error("an endpoint is https://HOST or http://HOST, with or without a port")]
    Endpoint,
}

impl Location {
    /// The same, with its relative paths taken from `base`, such as the folder of a settings file.
    #[must_use]
    pub fn relative_to(&self, base: &Path) -> Self {
        match self {
            Self::Directory(path) => Self::Directory(base.join(path)),
            Self::Bucket(bucket) => Self::Bucket(BucketLocation {
                credentials: bucket.credentials.as_ref().map(|path| base.join(path)),
                ..bucket.clone()
            }),
        }
    }

    /// The path or URL of an object, without the options. The empty name gives that of the store.
    #[must_use]
    pub fn place_of(&self, name: &str) -> String {
        match self {
            Self::Directory(path) if name.is_empty() => path.display().to_string(),
            Self::Directory(path) => path.join(name).display().to_string(),
            Self::Bucket(BucketLocation { bucket, prefix, .. }) => {
                format!("{SCHEME}{}", joined(&[bucket, prefix, name]))
            }
        }
    }
}

impl From<&Path> for Location {
    fn from(path: &Path) -> Self {
        Self::Directory(path.to_owned())
    }
}

impl FromStr for Location {
    type Err = LocationError;

    fn from_str(text: &str) -> Result<Self, LocationError> {
        match (text.strip_prefix(SCHEME), text.split_once("://")) {
            (Some(rest), _) => parse_bucket(rest).map(Self::Bucket),
            (None, Some((scheme, _))) if !scheme.contains('/') => {
                Err(LocationError::Scheme(scheme.to_owned()))
            }
            _ if text.is_empty() => Err(LocationError::Empty),
            _ => Ok(Self::Directory(text.into())),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.place_of(""))?;
        let Self::Bucket(bucket) = self else { return Ok(()) };
        let credentials = bucket.credentials.as_ref().map(|path| path.display().to_string());
        let checksum = bucket.checksum.map(|it| it.to_string());
        let options = [
            ("endpoint", &bucket.endpoint),
            ("region", &bucket.region),
            ("credentials", &credentials),
            ("role", &bucket.role),
            ("metadata", &bucket.metadata),
            ("checksum", &checksum),
        ];
        let given = options.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        for (index, (name, value)) in given.enumerate() {
            let value = value.replace('%', "%25").replace('&', "%26").replace('+', "%2B");
            write!(formatter, "{}{name}={value}", if index == 0 { '?' } else { '&' })?;
        }
        Ok(())
    }
}

impl TryFrom<String> for Location {
    type Error = LocationError;

    fn try_from(text: String) -> Result<Self, LocationError> {
        text.parse()
    }
}

impl From<Location> for String {
    fn from(location: Location) -> Self {
        location.to_string()
    }
}

/// The parts that are not empty, between slashes.
pub(crate) fn joined(parts: &[&str]) -> String {
    parts.iter().filter(|part| !part.is_empty()).copied().collect::<Vec<_>>().join("/")
}

fn parse_bucket(text: &str) -> Result<BucketLocation, LocationError> {
    let (path, options) = text.split_once('?').unwrap_or((text, ""));
    let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-');
    if bucket.is_empty() || !bucket.bytes().all(is_allowed) {
        return Err(LocationError::Bucket);
    }
    let prefix = prefix.trim_end_matches('/');
    if !prefix.is_empty() && !crate::is_name(prefix) {
        return Err(LocationError::Prefix);
    }
    let mut location = BucketLocation {
        bucket: bucket.to_owned(),
        prefix: prefix.to_owned(),
        ..Default::default()
    };
    for (name, value) in form_urlencoded::parse(options.as_bytes()) {
        match &*name {
            "endpoint" | "metadata" if !is_endpoint(&value) => return Err(LocationError::Endpoint),
            "endpoint" => location.endpoint = Some(value.into_owned()),
            "region" => location.region = Some(value.into_owned()),
            "credentials" => location.credentials = Some(value.into_owned().into()),
            "role" => location.role = Some(value.into_owned()),
            "metadata" => location.metadata = Some(value.into_owned()),
            "checksum" => {
                let wrong = |_| LocationError::Option(format!("checksum={value}"));
                location.checksum = Some(value.parse::<bool>().map_err(wrong)?);
            }
            _ => return Err(LocationError::Option(name.into_owned())),
        }
    }
    Ok(location)
}

/// A password in it would be written to logs.
pub(crate) fn is_endpoint(text: &str) -> bool {
    let host = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:[]".contains(&byte);
    host.map(|host| host.trim_end_matches('/'))
        .is_some_and(|host| !host.is_empty() && host.bytes().all(is_allowed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_written_as_it_is_read() {
        for text in [
            "/srv/backup",
            "old blocks/a://b",
            "s3://bank",
            "s3://bank?role=ec2&metadata=http://127.0.0.1:1&checksum=false",
            "s3://bank/a/b?endpoint=http://127.0.0.1:8333&region=eu&credentials=/etc/a%26b c.toml",
        ] {
            assert_eq!(text.parse::<Location>().unwrap().to_string(), text);
        }
        let location: Location = "s3://bank/a/?credentials=s3.toml".parse().unwrap();
        assert_eq!(location.place_of("b/c"), "s3://bank/a/b/c");
        let moved = location.relative_to(Path::new("/etc"));
        assert_eq!(moved.to_string(), "s3://bank/a?credentials=/etc/s3.toml");
    }

    #[test]
    fn each_mistake_is_named() {
        for (text, error) in [
            ("", LocationError::Empty),
            ("gs://bank", LocationError::Scheme("gs".to_owned())),
            ("s3://", LocationError::Bucket),
            ("s3://key:secret@bank", LocationError::Bucket),
            ("s3://bank/../other", LocationError::Prefix),
            ("s3://bank?secret=1", LocationError::Option("secret".to_owned())),
            ("s3://bank?endpoint=127.0.0.1:8333", LocationError::Endpoint),
            ("s3://bank?endpoint=http://a:b@127.0.0.1", LocationError::Endpoint),
        ] {
            assert_eq!(text.parse::<Location>(), Err(error), "{text}");
        }
    }
}
