package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestPutOnce proves that an object is stored with a checksum and never replaced, also where If-None-Match is refused.
func TestPutOnce(t *testing.T) {
	for code, status := range map[string]int{"": 0, "NotImplemented": http.StatusNotImplemented, "NoSuchKey": http.StatusNotFound} {
		s := newService(t, func(w http.ResponseWriter, r *http.Request) bool {
			return status != 0 && r.Header.Get("If-None-Match") != "" && refuse(w, status, code)
		})
		b, ctx := s.open(Options{}), t.Context()
		err := errors.Join(b.Put(ctx, "a", []byte("first")), b.Put(ctx, "a", []byte("second")), s.open(Options{}).Put(ctx, "a", []byte("third")))
		if content, failed := b.Get(ctx, "a"); string(content) != "first" || err != nil || failed != nil {
			t.Errorf("with the answer %q: %q, %v, %v", code, content, err, failed)
		}
		s.seen()
		if err := b.Put(ctx, "b", nil); err != nil || (s.seen()[0].Header.Get("If-None-Match") == "") != (status != 0) {
			t.Errorf("the answer %q is not remembered: %v", code, err)
		}
	}
}

func TestLargeObjectIsOneRequest(t *testing.T) {
	s := newService(t, nil)
	b := s.open(Options{})
	if err := b.Put(t.Context(), "a", make([]byte, 17<<20)); err != nil || len(s.seen()) != 1 {
		t.Errorf("the upload has several requests, or the error %v", err)
	}
}

func TestListAndDelete(t *testing.T) {
	s := newService(t, nil)
	s.objects = map[string]string{"p/a/": "", "p/a/1": "x", "p/a/2": "xy", "p/a/3": "", "p/a/4": "", "p/b": "", "pp/a/5": ""}
	b := s.open(Options{})
	if err := errors.Join(b.Delete(t.Context(), "a/4"), b.Delete(t.Context(), "a/4")); err != nil {
		t.Error(err)
	}
	if found, err := b.List(t.Context(), ""); fmt.Sprint(found) != "[{a/1 1} {a/2 2} {a/3 0} {b 0}]" || err != nil {
		t.Errorf("the objects are %v, %v", found, err)
	}
	s.seen()
	if found, err := b.ListAfter(t.Context(), "a/", "a/2"); fmt.Sprint(found) != "[{a/3 0}]" || err != nil || len(s.seen()) != 1 {
		t.Errorf("the later objects are %v, %v, or they took several requests", found, err)
	}
}

func TestEndlessListing(t *testing.T) {
	s := newService(t, func(w http.ResponseWriter, _ *http.Request) bool {
		fmt.Fprint(w, "<R><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken><Contents><Key>p/a</Key></Contents></R>")
		return true
	})
	if found, err := s.open(Options{}).List(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "twice") {
		t.Errorf("the objects are %v, %v", found, err)
	}
}

// calls returns the results of all methods by the permission that they need.
func calls(ctx context.Context, b *bucket) map[string]error {
	_, get := b.Get(ctx, "a")
	_, list := b.List(ctx, "")
	return map[string]error{"s3:GetObject": get, "s3:ListBucket": list, "s3:PutObject": b.Put(ctx, "a", nil), "s3:DeleteObject": b.Delete(ctx, "a")}
}

// TestRefusals proves that a refusal names the permission, and that a missing bucket is not a missing object.
func TestRefusals(t *testing.T) {
	s := newService(t, func(w http.ResponseWriter, _ *http.Request) bool {
		return refuse(w, http.StatusForbidden, "AccessDenied")
	})
	for permission, err := range calls(t.Context(), s.open(Options{})) {
		if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), permission) {
			t.Errorf("without %s: %v", permission, err)
		}
	}
	s = newService(t, func(w http.ResponseWriter, _ *http.Request) bool {
		return refuse(w, http.StatusNotFound, "NoSuchBucket")
	})
	for permission, err := range calls(t.Context(), s.open(Options{})) {
		if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "NoSuchBucket") {
			t.Errorf("%s without a bucket: %v", permission, err)
		}
	}
}

// TestStalls proves that every call ends if the service stops before its answer or within it, also when the region is looked up.
func TestStalls(t *testing.T) {
	for _, region := range []string{"r", ""} {
		for _, header := range []bool{false, true} {
			s := newService(t, func(w http.ResponseWriter, r *http.Request) bool {
				if header {
					w.Header().Set("Content-Length", "1000")
					if r.Method != http.MethodGet {
						w.WriteHeader(http.StatusInternalServerError)
					}
					fmt.Fprint(w, "<List")
					w.(http.Flusher).Flush()
				}
				<-r.Context().Done()
				return true
			})
			setenv(t, "REGION="+region)
			b := s.open(Options{})
			b.stallTimeout = 30 * time.Millisecond
			for method, err := range calls(t.Context(), b) {
				if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no progress") {
					t.Errorf("%s with region %q and header %v: %v", method, region, header, err)
				}
			}
		}
	}
}

func TestTruncatedObject(t *testing.T) {
	s := newService(t, func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Length", "1000")
		fmt.Fprint(w, "short")
		return true
	})
	if content, err := s.open(Options{}).Get(t.Context(), "a"); err == nil || content != nil {
		t.Errorf("the content is %q, %v", content, err)
	}
}

// TestDeadlineMoves proves that a slow transfer continues, and that one which trickles ends.
func TestDeadlineMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for size, ends := range map[int]bool{step / 2: false, step / 100: true} {
			c := begin(t.Context(), time.Minute)
			for range 200 {
				time.Sleep(20 * time.Second)
				c.Read(make([]byte, size))
			}
			if err := context.Cause(c.ctx); errors.Is(err, context.DeadlineExceeded) != ends {
				t.Errorf("with %d bytes in 20 s: %v", size, err)
			}
			c.end()
		}
	})
}

func TestBrokenDownloadIsRepeated(t *testing.T) {
	var requests atomic.Int32
	s := newService(t, func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		w.Header().Set("Content-Length", "3")
		fmt.Fprint(w, "abc"[:requests.Add(1)])
		return true
	})
	if content, err := s.open(Options{}).Get(t.Context(), "a"); err != nil || string(content) != "abc" {
		t.Errorf("the content is %q, %v", content, err)
	}
}

// Without s3:GetBucketLocation, only the redirect names the region of a bucket.
func TestRedirectToRegion(t *testing.T) {
	s := newService(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("location"):
			return refuse(w, http.StatusForbidden, "AccessDenied")
		case !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/"):
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			if strings.Contains(r.Header.Get("Authorization"), "/eu-south-1/") { // an opt-in region
				return refuse(w, http.StatusBadRequest, "IllegalLocationConstraintException")
			}
			return refuse(w, http.StatusMovedPermanently, "PermanentRedirect")
		}
		return false
	})
	for _, region := range []string{"", "us-east-2", "eu-south-1"} {
		setenv(t, "REGION="+region)
		putErr := s.open(Options{}).Put(t.Context(), "a", []byte("content"))
		content, getErr := s.open(Options{}).Get(t.Context(), "a")
		listed, listErr := s.open(Options{}).List(t.Context(), "")
		err := errors.Join(putErr, getErr, listErr, s.open(Options{}).Delete(t.Context(), "a"))
		if err != nil || string(content) != "content" || len(listed) != 1 {
			t.Errorf("with the region %q: %q, %v, %v", region, content, listed, err)
		}
	}
}

// A bucket with versioning returns pages without keys while it skips delete markers. Each of them is progress.
func TestEmptyPages(t *testing.T) {
	const stall, pages = 300 * time.Millisecond, 20
	var sent atomic.Int32
	s := newService(t, func(w http.ResponseWriter, r *http.Request) bool {
		if !r.URL.Query().Has("list-type") {
			return false
		}
		time.Sleep(2 * stall / pages)
		n := sent.Add(1)
		fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%d</NextContinuationToken>"+
			"</ListBucketResult>", n < pages, n)
		return true
	})
	b := s.open(Options{})
	b.stallTimeout = stall
	if listed, err := b.List(t.Context(), ""); err != nil || len(listed) != 0 || sent.Load() != pages {
		t.Errorf("after %d pages: %v, %v", sent.Load(), listed, err)
	}
}
