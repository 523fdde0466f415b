// A PKCS#11 library that passes all calls on to SOFTHSM. The first letter of the file FAULT makes
// C_Sign and C_Login hang for ever, or C_Sign be slow or give a wrong signature. The file LOGINS
// gets a byte for each login. With the letter y, it refuses what a YubiHSM 2 refuses, and keys that
// cannot be wrapped.

#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

typedef unsigned long word;
typedef unsigned char byte;

// The function list of PKCS#11 2.40.
enum { LOGIN = 18, CREATE = 20, FIND = 26, SIGN = 43, GENERATE = 59, FUNCTIONS = 68 };
struct list { byte version[2]; void *function[FUNCTIONS]; };
static struct list *real, own;

static int read_fault(void) {
    FILE *file = fopen(FAULT, "r");
    int fault = file ? fgetc(file) : EOF;
    if (file) fclose(file);
    return fault;
}

static word sign(word session, byte *data, word size, byte *signature, word *signature_size) {
    int fault = signature ? read_fault() : EOF;
    while (fault == 'h') pause();
    if (fault == 's') usleep(300000);
    word (*next)(word, byte *, word, byte *, word *) = real->function[SIGN];
    word result = next(session, data, size, signature, signature_size);
    if (fault == 'w') signature[0] ^= 1;
    return result;
}

static word log_in(word session, word user, byte *pin, word size) {
    int fault = read_fault();
    while (fault == 'h') pause();
    FILE *file = fopen(LOGINS, "a");
    fputc('.', file);
    fclose(file);
    word (*next)(word, word, byte *, word) = real->function[LOGIN];
    return next(session, user, pin, size);
}

enum { KEY_TYPE = 0x100, EXTRACTABLE = 0x162, CURVE = 0x180 };
enum { EDWARDS = 0x40, IDENTIFIER = 6, VALUE_INVALID = 0x13 };
struct attribute { word type; byte *value; word size; };

static int refuses(struct attribute *all, word count, word type, byte first) {
    for (word i = 0; i < count; i++)
        if (all[i].type == type && all[i].value[0] == first) return read_fault() == 'y';
    return 0;
}

static word find(word session, struct attribute *all, word count) {
    word (*next)(word, void *, word) = real->function[FIND];
    return refuses(all, count, KEY_TYPE, EDWARDS) ? VALUE_INVALID : next(session, all, count);
}

static word create(word session, struct attribute *all, word count, word *key) {
    word (*next)(word, void *, word, word *) = real->function[CREATE];
    return refuses(all, count, CURVE, IDENTIFIER) ? VALUE_INVALID : next(session, all, count, key);
}

static word generate(word session, void *how, void *public, word m, void *private, word n, word *a, word *b) {
    if (refuses(public, m, CURVE, IDENTIFIER) || refuses(private, n, EXTRACTABLE, 0)) return VALUE_INVALID;
    word (*next)(word, void *, void *, word, void *, word, word *, word *) = real->function[GENERATE];
    return next(session, how, public, m, private, n, a, b);
}

word C_GetFunctionList(struct list **out) {
    word (*next)(struct list **) = dlsym(dlopen(SOFTHSM, RTLD_NOW), "C_GetFunctionList");
    word result = next(&real);
    own = *real;
    own.function[SIGN] = sign;
    own.function[LOGIN] = log_in;
    own.function[FIND] = find;
    own.function[CREATE] = create;
    own.function[GENERATE] = generate;
    *out = &own;
    return result;
}
