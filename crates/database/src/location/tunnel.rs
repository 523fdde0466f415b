//! Opens a connection, and makes sure that only a named CA counts.
//!
//! sqlx always trusts the system's CAs beside `sslrootcert`, and takes neither a TLS configuration nor
//! a stream. So if a CA is named, this file opens the TLS connection, and sqlx reaches it through a
//! private UNIX socket, whose name exists only until sqlx has connected.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::{env, io};

use sqlx::any::AnyConnectOptions;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AnyConnection, Connection as _};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, split};
use tokio::net::{TcpStream, UnixListener, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use super::tls;
use crate::error::{Error, Result, at};

/// The message `SSLRequest` of PostgreSQL's protocol, and the reply that agrees to it.
const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const TLS_AGREED: u8 = b'S';
/// A container with a read-only root has this directory, but no temporary one.
const SHARED_MEMORY: &str = "/dev/shm";

pub(crate) async fn connect(options: &AnyConnectOptions) -> Result<AnyConnection> {
    let is_sqlite = options.database_url.scheme() == "sqlite";
    let config = if is_sqlite { None } else { tls::for_named_ca(options)? };
    match config {
        Some(config) => Box::pin(connect_through_tunnel(options, config)).await,
        None => Ok(AnyConnection::connect_with(options).await?),
    }
}

async fn connect_through_tunnel(
    options: &AnyConnectOptions,
    config: ClientConfig,
) -> Result<AnyConnection> {
    let target = PgConnectOptions::try_from(options)?;
    let server = open(&target, tls::setting(options, "hostaddr"), config).await;
    let server = server.map_err(|error| Error::Failed(format!("no TLS connection: {error}")))?;
    let (port, temporary) = (target.get_port(), env::temp_dir());
    let listening = listen(Path::new(SHARED_MEMORY), port).or_else(|_| listen(&temporary, port));
    let (folder, listener) = listening.map_err(at(&temporary))?;
    // The last value of a parameter counts.
    let mut local = options.clone();
    let socket = folder.path().to_string_lossy();
    local.database_url.query_pairs_mut().extend_pairs([("host", &*socket), ("sslmode", "disable")]);
    let accept = async {
        let (client, _) = listener.accept().await?;
        tokio::spawn(forward(client, server));
        Ok::<_, sqlx::Error>(())
    };
    Ok(tokio::try_join!(AnyConnection::connect_with(&local), accept)?.0)
}

async fn open(
    target: &PgConnectOptions,
    address: Option<String>,
    config: ClientConfig,
) -> io::Result<TlsStream<TcpStream>> {
    let host = target.get_host().trim_matches(['[', ']']);
    if target.get_socket().is_some() || host.starts_with('/') {
        return Err(io::Error::other("the URL names a UNIX socket, which has no certificate"));
    }
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let address = (address.as_deref().unwrap_or(host), target.get_port());
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    stream.write_all(&TLS_REQUEST).await?;
    if stream.read_u8().await? != TLS_AGREED {
        return Err(io::Error::other("the server does not support TLS"));
    }
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

fn listen(parent: &Path, port: u16) -> io::Result<(TempDir, UnixListener)> {
    let private = Permissions::from_mode(0o700);
    let folder = tempfile::Builder::new().permissions(private).tempdir_in(parent)?;
    let listener = UnixListener::bind(folder.path().join(format!(".s.PGSQL.{port}")))?;
    Ok((folder, listener))
}

/// Ends as soon as one side closes, because a server that has vanished would never close its own.
async fn forward(mut client: UnixStream, server: TlsStream<TcpStream>) {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = split(server);
    let ended = tokio::select! {
        ended = copy(&mut from_client, &mut to_server) => ended,
        ended = copy(&mut from_server, &mut to_client) => ended,
    };
    // sqlx reports a lost connection itself, but cannot see a TLS alert.
    if let Some(error) = ended.err().filter(|it| it.kind() == io::ErrorKind::InvalidData) {
        tracing::warn!("the TLS connection to the database has failed: {error}");
    }
}
