//! The PKCS#11 libraries of this process.
//!
//! A library has one state for the whole process. It is initialized for its first user, and finalized
//! after its last one. A key gives it up at each failure, because some libraries find a device that
//! has come back only when they are initialized again. A library is never unloaded.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::error::{Error, RvError};

use crate::lock;

const WRITABLE_BY_OTHERS: u32 = 0o022;
const STICKY: u32 = 0o1000;

/// Each has its own lock, so one that hangs holds up no other.
static LIBRARIES: Mutex<BTreeMap<PathBuf, Arc<Mutex<Loaded>>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Loaded {
    context: Option<Pkcs11>,
    users: usize,
}

/// Keeps a library initialized.
pub struct Library {
    pub context: Pkcs11,
    loaded: Arc<Mutex<Loaded>>,
}

impl Library {
    pub fn open(module: &Path) -> Result<Self, String> {
        let failed = |reason| format!("its library {} is unusable: {reason}", module.display());
        let path = trusted_path(module).map_err(|error| failed(error.to_string()))?;
        let shared = Arc::clone(lock(&LIBRARIES).entry(path.clone()).or_default());
        let mut loaded = lock(&shared);
        let context = loaded.context.clone().map_or_else(|| Pkcs11::new(&path), Ok);
        let context = loaded.context.insert(context.map_err(|it| failed(reason(it)))?).clone();
        if loaded.users == 0 {
            match context.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK)) {
                // Other code of this program uses it, so it must not be finalized here.
                Err(Error::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => loaded.users += 1,
                result => result.map_err(reason)?,
            }
        }
        loaded.users += 1;
        Ok(Self { context, loaded: Arc::clone(&shared) })
    }
}

impl Drop for Library {
    fn drop(&mut self) {
        let mut loaded = lock(&self.loaded);
        loaded.users -= 1;
        if loaded.users == 0
            && let Err(error) = self.context.clone().finalize()
        {
            tracing::debug!("a PKCS#11 library is not finalized: {}", reason(error));
        }
    }
}

/// The short form of an error. Its own text is a paragraph of the standard.
pub fn reason(error: Error) -> String {
    match error {
        Error::Pkcs11(code, function) => format!("C_{function:?} has failed with {code:?}"),
        other => other.to_string(),
    }
}

/// Root's commands read key files that a service's user can write. They must not run that user's code.
fn trusted_path(module: &Path) -> std::io::Result<PathBuf> {
    let (path, user) = (module.canonicalize()?, rustix::process::geteuid().as_raw());
    for part in path.ancestors() {
        let found = part.metadata()?;
        let is_sticky = found.is_dir() && found.mode() & STICKY != 0;
        let is_shared = found.mode() & WRITABLE_BY_OTHERS != 0 && !is_sticky;
        if is_shared || ![0, user].contains(&found.uid()) {
            let rule = format!("others than root and this user can change {}", part.display());
            return Err(std::io::Error::other(rule));
        }
    }
    Ok(path)
}
