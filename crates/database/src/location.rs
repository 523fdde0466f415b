//! Where a directory's database is. Command line and gateway read this from the same file.

mod tls;
pub(crate) mod tunnel;

use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use serde::{Deserialize, Serialize};
use sqlx::ConnectOptions as _;
use sqlx::any::AnyConnectOptions;
use tributary_files::PRIVATE_MODE;

use crate::error::{Error, Result, at};
use crate::folder;

const FILE: &str = "database.toml";
const FOLDER: &str = "database";
const SQLITE_FILE: &str = "tributary.sqlite";
/// The package's unit may only read the first, and write the second.
const INSTALLED: &str = "/etc/tributary";
const INSTALLED_STATE: &str = "/var/lib/tributary";
/// sqlx would log any other with its value, and go on without it.
const PARAMETERS: [&str; 12] = [
    "sslmode",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "host",
    "hostaddr",
    "port",
    "dbname",
    "user",
    "password",
    "application_name",
    "options",
];

/// `database.toml`, beside `client.toml`, tells the command line and the gateway where the
/// institution's database is. Environment variables and `--set` do not apply to it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct DatabaseFile {
    /// A URL such as `postgres://user:password@host/name`. If it is not set, the database is SQLite.
    url: Option<String>,
    /// A folder on a local disk, for SQLite and for texts that wait for the database. If it is not
    /// set, it is `database` beside this file, or `/var/lib/tributary/database` for `/etc/tributary`.
    folder: Option<PathBuf>,
}

/// It is shown without user and password.
#[derive(Clone)]
pub struct Location {
    pub(crate) directory: PathBuf,
    pub(crate) folder: PathBuf,
    file: DatabaseFile,
    postgres: Option<AnyConnectOptions>,
}

impl Location {
    /// `directory` is that of `client.toml`.
    pub fn of_directory(directory: &Path) -> Result<Self> {
        let file = read(directory)?;
        Self::of_file(directory, file).map_err(|it| at(&directory.join(FILE))(it))
    }

    /// With another URL than the directory's. `None` means SQLite.
    pub fn new(directory: &Path, url: Option<&str>) -> Result<Self> {
        let file = DatabaseFile { url: url.map(str::to_owned), ..read(directory)? };
        Self::of_file(directory, file).map_err(Error::Unusable)
    }

    fn of_file(directory: &Path, file: DatabaseFile) -> Result<Self, String> {
        let directory = std::path::absolute(directory.join(".")).map_err(|it| it.to_string())?;
        let folder = file
            .folder
            .as_ref()
            .map_or_else(|| default_folder(&directory), |it| directory.join(it));
        let postgres = file.url.as_deref().map(parse_url).transpose()?;
        Ok(Self { directory, folder, file, postgres })
    }

    /// Makes this the database of its directory.
    pub fn save(&self) -> Result<()> {
        let path = self.directory.join(FILE);
        let (text, is_new) = (toml::to_string(&self.file).map_err(at(&path))?, !path.exists());
        folder::create(self)?;
        tributary_files::replace(&path, text, PRIVATE_MODE).map_err(at(&path))?;
        if is_new { folder::give(&path, &self.folder) } else { Ok(()) }
    }

    #[must_use]
    pub const fn is_postgres(&self) -> bool {
        self.postgres.is_some()
    }

    pub(crate) fn sqlite_file(&self) -> PathBuf {
        self.folder.join(SQLITE_FILE)
    }

    pub(crate) fn options(&self) -> Result<AnyConnectOptions> {
        let Some(options) = &self.postgres else { return sqlite_options(&self.sqlite_file()) };
        // The error of sqlx would not name the file.
        for (_, path) in tls::files(options) {
            fs::File::open(&path).map_err(at(&path))?;
        }
        Ok(options.clone())
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(url) = self.postgres.as_ref().map(|it| &it.database_url) else {
            return write!(f, "SQLite at {}", self.sqlite_file().display());
        };
        let port = url.port().map(|it| format!(":{it}")).unwrap_or_default();
        write!(f, "PostgreSQL at {}{port}{}", url.host_str().unwrap_or("localhost"), url.path())
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

pub(crate) fn sqlite_options(file: &Path) -> Result<AnyConnectOptions> {
    let path = percent_encode(file.as_os_str().as_encoded_bytes(), NON_ALPHANUMERIC);
    Ok(format!("sqlite:{path}").parse::<AnyConnectOptions>()?.disable_statement_logging())
}

fn read(directory: &Path) -> Result<DatabaseFile> {
    let path = directory.join(FILE);
    match fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(DatabaseFile::default()),
        // The whole error would quote the line with the password.
        text => toml::from_str(&text.map_err(at(&path))?)
            .map_err(|error: toml::de::Error| at(&path)(error.message().to_owned())),
    }
}

fn parse_url(text: &str) -> Result<AnyConnectOptions, String> {
    const FORM: &str = "the URL must have the form postgres://user:password@host/name, with \
                        special characters of the password written as %2F and so on";
    let hosts = text.split(['/', '?']).nth(2).and_then(|it| it.rsplit('@').next());
    if hosts.is_some_and(|it| it.contains(',')) || text.contains("target_session_attrs=") {
        return Err(
            "the URL can name only one host, without target_session_attrs: use an address \
                    that follows the primary"
                .to_owned(),
        );
    }
    let options: AnyConnectOptions = text.parse().map_err(|_| FORM)?;
    let url = &options.database_url;
    let is_postgres = matches!(url.scheme(), "postgres" | "postgresql");
    // The others mean that a part of the password would be taken for the host or the name.
    if !is_postgres || url.path().contains('@') || url.fragment().is_some() {
        return Err(FORM.to_owned());
    }
    if url.query_pairs().any(|(name, _)| !PARAMETERS.contains(&&*name)) {
        return Err(format!("the URL may only have the parameters {}", PARAMETERS.join(", ")));
    }
    tls::check(&options)?;
    Ok(options.disable_statement_logging())
}

fn default_folder(directory: &Path) -> PathBuf {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    match real(directory).strip_prefix(real(Path::new(INSTALLED))) {
        Ok(below) => {
            let name = Path::new(FOLDER).iter().chain(below).collect::<Vec<_>>();
            Path::new(INSTALLED_STATE).join(name.join(std::ffi::OsStr::new("-")))
        }
        Err(_) => directory.join(FOLDER),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_package_keeps_its_databases_where_its_unit_may_write() {
        for (directory, folder) in [
            ("/etc/tributary", "/var/lib/tributary/database"),
            ("/etc/tributary/auditor", "/var/lib/tributary/database-auditor"),
            ("/etc/tributary-2", "/etc/tributary-2/database"),
        ] {
            assert_eq!(default_folder(Path::new(directory)), Path::new(folder));
        }
    }
}
